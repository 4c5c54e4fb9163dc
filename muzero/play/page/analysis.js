/* The analysis panels: board overlay, value chart, root moves, lines, drift and search tree. */
"use strict";
const OVERLAYS = ["none", "prior", "visits", "q"];
const REMARKS = {legal: "", impossible: " (illegal)", over: " (after the end)", unknown: " (unverified)"};
const SOURCES = {search: "q of the best move", network: "network value", result: "result"};
const seenBy = (player) => game.game.num_players > 1 ? `, from ${game.game.players[player]}'s side` : "";
const SECRET = "This would reveal hidden information. It is shown when the game is over.";
const canAnalyse = () => game.values[game.shown].source !== "hidden";

const numbered = (k, step) => [make("span", {class: "faint"}, `${k + 1}. `), step.label + REMARKS[step.status || "legal"]];

function overlayNumbers() {
  const numbers = new Map();
  if (!shows() || !game.analysis || ui.overlay === "none") return numbers;
  const n = ui.picked.length;
  for (const move of game.analysis.moves) {
    if (ui.overlay !== "prior" && !move.visits) continue;
    if (move.cells.length <= n || !ui.picked.every((cell, k) => move.cells[k] === cell)) continue;
    const cell = move.cells[n], value = move[ui.overlay], known = numbers.get(cell);
    const joined = known ? (ui.overlay === "q" ? Math.max(known.value, value) : known.value + value) : value;
    numbers.set(cell, {value: joined, best: move.best || Boolean(known && known.best)});
  }
  const values = [...numbers.values()].map((entry) => entry.value);
  const low = ui.overlay === "q" ? Math.min(...values) : 0, high = Math.max(...values);
  for (const entry of numbers.values()) {
    entry.weight = high > low ? (entry.value - low) / (high - low) : 1;
    entry.text = ui.overlay === "prior" ? share(entry.value) : ui.overlay === "visits" ? String(entry.value) : signed(entry.value);
  }
  return numbers;
}

function drawValues() {
  const values = game.values, [low, high] = bounds(values.map((v) => v.value));
  $("value-of").textContent = seenBy(0).slice(2);
  const chart = makeChart($("values"), low, high, Math.max(values.length - 1, 1), "Value over the game");
  const points = values.map((v, k) => v.value === null ? null : [chart.x(k), chart.y(v.value)]);
  draw(chart.svg, "polyline", {points: points.filter(Boolean).map((p) => p.join(",")).join(" "), class: "curve"});
  values.forEach((v, k) => {
    if (!points[k]) return;
    const point = draw(chart.svg, "circle", {cx: points[k][0], cy: points[k][1], r: 4, class: `point ${v.source}` + (k === game.shown ? " on" : "")});
    draw(point, "title", {}, `after ${plies(k)}: ${signed(v.value)} (${SOURCES[v.source]}${seenBy(0)})`);
    point.addEventListener("click", () => browse(k));
    const mark = k ? game.moves[k - 1].mark : "";
    if (mark) { const [x, y] = points[k]; draw(chart.svg, "path", {d: `M${x} ${y - 8}l-5 -9h10z`, class: "flag " + mark}); }
  });
}
function bounds(values) {
  const [low, high] = game.game.utility, known = values.filter((v) => v !== null && v !== undefined);
  if (high - low <= 20) return [Math.min(low, ...known), Math.max(high, ...known)];
  return [Math.min(0, ...known), Math.max(1, ...known)];
}

function drawSearch() {
  const analysis = game.analysis, body = $("roots").tBodies[0];
  $("search-title").textContent = "Search after " + plies(game.shown) + (analysis ? seenBy(analysis.to_play) : "");
  body.replaceChildren();
  if (!analysis) {
    $("search-text").textContent = game.turn === "over" && game.is_newest ? "The game is over here." : !canAnalyse() ? SECRET : "Not searched yet. Use Hint for this position or “Search all positions” for the whole game.";
    fillLine(null);
    return;
  }
  const cut = analysis.made < analysis.planned ? ` of ${analysis.planned} (${analysis.is_proved ? "proved" : "stopped early"})` : "";
  $("search-text").textContent = `The best move has q ${signed(analysis.value)}, and the network alone estimates ${signed(analysis.network_value)}. ${analysis.made}${cut} simulations with the weights of step ${analysis.step}, mean depth ${analysis.depth.toFixed(1)}.`;
  if (game.settings.dynamics === "rules") $("search-text").textContent += " The search uses the rules of the game, not the learned model.";
  for (const move of analysis.moves) {
    const first = move.line && move.line[0];
    const row = make("tr", {class: "pick", tabindex: "0", "data-action": move.action, "aria-label": `${move.label}: prior ${share(move.prior)}, ${move.visits} visits, q ${move.visits ? signed(move.q) : "unknown"}`},
      make("td", {}, (move.best ? "★ " : "") + move.label), make("td", {}, share(move.prior)), make("td", {}, String(move.visits)),
      make("td", {}, move.visits ? signed(move.q) : "–"), make("td", {}, share(move.policy)), make("td", {}, first ? signed(first.reward) : "–"));
    const point = () => { for (const other of body.rows) other.classList.toggle("on", other === row); fillLine(move); };
    row.addEventListener("mouseenter", point);
    row.addEventListener("focus", point);
    row.addEventListener("keydown", (event) => {
      if (event.key === "ArrowDown" && row.nextSibling) row.nextSibling.focus();
      else if (event.key === "ArrowUp" && row.previousSibling) row.previousSibling.focus();
      else if (event.key === "Enter" && canPlay()) play(move.action);
      else return;
      event.preventDefault(); event.stopPropagation();
    });
    body.append(row);
  }
  fillLine(analysis.moves.find((move) => move.best) || null, false);
}
function fillLine(move, draws = true) {
  const line = move && move.line ? move.line : [];
  $("line-title").textContent = move ? `Line after ${move.label}${seenBy(game.analysis.to_play)}` : "Line";
  $("line").tBodies[0].replaceChildren(...line.map((step, k) => make("tr", {},
    make("td", {class: step.status === "legal" ? "" : "fair"}, ...numbered(k, step)), make("td", {}, signed(step.q)), make("td", {}, signed(step.reward)),
    make("td", {}, signed(step.network_value)), make("td", {}, String(step.visits)), make("td", {}, share(step.prior)))));
  if (draws) { ui.line = line.length ? line : null; drawBoard(); }
}

let linesAsked = 0;
async function loadLines() {
  const asked = ++linesAsked;
  let ply = game.shown;
  if (game.is_newest) {
    ply = game.values.slice(0, -1).findLastIndex((v) => v.source === "search");
    if (ply < 0) ply = game.moves.length ? Math.max(0, game.moves.length - 2) : 0;
  }
  const over = game.turn === "over" && ply === game.moves.length;
  let lines = {imagined: [], played: [], to_play: 0, ply};
  if (!over && !game.has_secrets) {
    try { lines = await ask("lines", null, `?version=${game.version}&ply=${ply}`); }
    catch (error) { if (error.code !== "stale") $("lines-text").textContent = error.message; return; }
  }
  if (asked !== linesAsked) return;
  $("lines-text").textContent = game.has_secrets ? SECRET : `From the position after ${plies(ply)}${seenBy(lines.to_play)}. The model predicts each reward and value without seeing the positions. The real reward comes from the rules, and the real value is the network's value of the real position. Drift is the model's value minus the real one.`;
  fillCompared($("imagined").tBodies[0], lines.imagined);
  fillCompared($("played").tBodies[0], lines.played);
  drawDrift(lines);
}
function fillCompared(body, steps) {
  body.replaceChildren(...steps.map((step, k) => make("tr", {},
    make("td", {class: (step.status || "legal") === "legal" ? "" : "fair"}, ...numbered(k, step)),
    make("td", {}, signed(step.reward)), make("td", {}, signed(step.real_reward)),
    make("td", {}, signed(step.network_value)), make("td", {}, signed(step.real_value)), make("td", {class: Math.abs(step.drift || 0) > 0.5 ? "bad" : ""}, signed(step.drift)))));
  if (!steps.length) body.append(make("tr", {}, make("td", {colspan: "6", class: "faint"}, "nothing yet")));
}
function drawDrift(lines) {
  const steps = lines.played.length >= Math.min(lines.imagined.length, 3) ? lines.played : lines.imagined;
  $("drift-of").textContent = steps === lines.played ? "played" : "predicted";
  const all = steps.flatMap((step) => [step.network_value, step.real_value]), [low, high] = bounds(all);
  const chart = makeChart($("drift"), low, high, Math.max(steps.length, 2) - 1, "Value by depth, predicted and real");
  for (const [key, name] of [["network_value", ""], ["real_value", "real"]]) {
    const points = steps.map((step, k) => step[key] === null || step[key] === undefined ? null : [chart.x(k), chart.y(step[key])]).filter(Boolean);
    draw(chart.svg, "polyline", {points: points.map((p) => p.join(",")).join(" "), class: "curve " + name});
    for (const [cx, cy] of points) draw(chart.svg, "circle", {cx, cy, r: 3, class: "point " + name});
  }
}

function drawTree() {
  const place = $("tree");
  place.replaceChildren();
  $("tree-of").textContent = game.analysis ? seenBy(game.analysis.to_play).slice(2) : "";
  if (!game.analysis) { place.append(make("p", {class: "faint"}, "Not searched yet.")); return; }
  const {version, shown} = game, top = make("details", {}, make("summary", {}, `Root: ${game.analysis.made + 1} visits, ${game.analysis.num_nodes} nodes`));
  lazily(top, version, shown, 0);
  place.append(top);
}
function lazily(details, version, ply, node) {
  let asked = false;
  details.addEventListener("toggle", async () => {
    if (!details.open || asked) return;
    asked = true;
    try {
      const answer = await ask("tree", null, `?version=${version}&ply=${ply}&node=${node}`);
      for (const child of answer.children) {
        const {q, reward, network_value: network} = child.for_root;
        const text = `${child.label}${REMARKS[child.status]}: ${child.visits} visits, q ${signed(q)}, prior ${share(child.prior)}, reward ${signed(reward)}, network ${signed(network)}`;
        if (!child.num_children) { details.append(make("div", {class: "leaf"}, text)); continue; }
        const below = make("details", {}, make("summary", {}, text));
        lazily(below, version, ply, child.node);
        details.append(below);
      }
    } catch (error) { asked = false; details.open = false; say(error.message, true); }
  });
}
function review() {
  const kept = game.is_newest ? null : game.shown;
  return busily(async () => {
    for (let ply = game.values.length - 1; ply >= 0; ply--) {
      if (["search", "result", "hidden"].includes(game.values[ply].source)) continue;
      say("Searching the position after " + plies(ply));
      const view = await ask("analyse", {version: game.version, ply});
      game.values = view.values;
      drawValues();
    }
    await load(kept);
  });
}
function setOverlay(name) { ui.overlay = name; drawBoard(); setButtons(); }
