/* The game page: turn handling, buttons and keyboard shortcuts. */
"use strict";
const ui = {wantsLines: false, overlay: "visits", cursor: 0, picked: [], line: null, busy: false, hinted: -1, apart: []};
const COLOURS = ["black", "white", "yellow", "red"];
let game = null, failed = -1, reading = Promise.resolve();

const act = (name, body = {}, note = "") => busily(async () => show(await ask(name, {version: game.version, ...body})), note);
/* Run one task at a time, after any pending read, so that a stale response cannot arrive later. */
async function busily(task, note = "") {
  if (ui.busy) return false;
  ui.busy = true;
  document.body.setAttribute("aria-busy", "true");
  if (note) say(note);
  setButtons();
  try {
    await reading;
    await task();
    return true;
  } catch (error) {
    if (error.code === "stale") { await refresh(); say("The game changed in the meantime. This is its current state.", true); }
    else { if (game) show(game); say(error.message, true); }
    return false;
  } finally {
    ui.busy = false;
    document.body.removeAttribute("aria-busy");
    setButtons();
    queueMicrotask(goOn);
  }
}
const load = async (ply) => show(await ask("state", null, ply === null ? "" : "?ply=" + ply));
async function refresh(ply = null) {
  try { await load(ply); }
  catch (error) { say(error.message, true); }
}
/* Run the automatic steps: the agent's move, searches and loading the line comparison. */
async function goOn() {
  if (!game || ui.busy || failed === game.version) return;
  const version = game.version, isWatched = game.settings.side === "watch";
  let fine = true;
  const going = game.turn !== "over" && game.is_newest;
  if (isWatched && !going && player.isPlaying) player.set(false);
  if (going && shows() && $("always").checked && !game.analysis && canAnalyse()) fine = await act("analyse", {}, "Searching …");
  else if (going && game.turn === "agent" && !isWatched) fine = await act("agent", {}, "The agent is thinking …");
  else if (going && isWatched && player.isPlaying) { if (player.isTime(goOn)) fine = await act("agent"); }
  else if (ui.wantsLines && shows()) { ui.wantsLines = false; reading = loadLines(); }
  if (!fine) failed = version;
}

function show(view) {
  const isNew = !game || game.version !== view.version || game.shown !== view.shown;
  game = view;
  if (isNew) { ui.picked = []; ui.line = null; ui.hinted = -1; }
  const name = view.game.name.replaceAll("_", " ");
  $("title").textContent = name;
  document.title = capital(name) + " – muzero-play";
  drawHeadline(); drawBoard(); drawSettings(); drawMoves(); drawValues(); drawSearch(); drawTree(); setButtons();
  ui.wantsLines = true;
  if (!ui.busy) queueMicrotask(goOn);
}
function drawHeadline() {
  const turn = game.turn === "over" ? "" : game.game.players[game.to_play];
  $("headline").textContent = game.is_newest ? game.headline : "After " + plies(game.shown);
  $("chip").className = "chip " + turn;
  $("chip").hidden = !game.is_newest || !COLOURS.includes(turn);
  const last = game.moves.at(-1), side = game.settings.side;
  if (!game.is_newest) say("This is an earlier position. Press Esc to return to the game.");
  else if (game.ending) { say(game.ending); $("note").className = "ending"; }
  else if (!last) say(game.turn === "person" && game.legal.some((move) => move.cells.length) ? "Choose a move on the board." : "");
  else if (last.action === null) say("The agent has moved. This game has hidden information, so its moves are listed at the end.");
  else say(`${side === "both" || side === "watch" ? capital(game.game.players[last.player]) || "The agent" : last.by_agent ? "The agent" : "You"} played ${last.label}.`);
}
function drawMoves() {
  const deep = shows(), list = $("moves"), hadFocus = list.contains(document.activeElement);
  list.replaceChildren(...game.moves.map((move) => {
    const mark = deep ? move.mark : "", who = game.game.players[move.player];
    return make("li", {}, make("span", {class: "faint", "aria-hidden": "true"}, `${move.ply + 1}.`), make("button", {type: "button", class: mark === "blunder" ? "bad" : mark ? "fair" : "", "aria-current": move.ply + 1 === game.shown ? "step" : null, "aria-pressed": String(move.ply + 1 === game.shown),
      "aria-label": `move ${move.ply + 1}${who && ", " + who}: ${move.label}${mark && ", " + mark}`, title: deep && move.loss !== null ? "value lost: " + signed(move.loss) : null, onclick: () => browse(move.ply + 1)},
      COLOURS.includes(who) ? make("span", {class: "chip little " + who}) : "", `${move.label}${mark === "blunder" ? " ??" : mark ? " ?" : ""}`));
  }));
  $("no-moves").hidden = game.moves.length > 0;
  const current = list.children[Math.max(game.shown - 1, 0)];
  if (!current) return;
  // `scrollIntoView` would also scroll the page away from the board.
  list.scrollTop = Math.min(Math.max(list.scrollTop, current.offsetTop + current.offsetHeight - list.clientHeight), current.offsetTop);
  if (hadFocus) current.lastChild.focus({preventScroll: true});
}
function drawSettings() {
  const {settings, game: {players, begins, num_players}} = game, [first, second] = begins ? ["second", "first"] : ["first", "second"];
  const sides = num_players === 1 ? [["first", "You play"], ["watch", "The agent plays"]]
    : [[first, `You move first (${players[begins]})`], [second, `The agent moves first (you: ${players[1 - begins]})`], ["both", "You play both sides"], ["watch", "The agent plays itself"]];
  fillSelect($("side"), num_players === 1 && settings.side === "both" ? [...sides, ["both", "You play"]] : sides, settings.side);
  $("side-title").textContent = num_players === 1 ? "Who plays" : "Who moves first";
  if (!$("strengths").childElementCount) {
    $("strengths").append(...settings.strengths.map((name) => make("label", {}, make("input", {type: "radio", name: "strength", value: name, onchange: () => act("settings", {strength: name})}), capital(name))));
  }
  for (const radio of $("strengths").querySelectorAll("input")) radio.checked = radio.value === settings.strength;
  fillSettings(settings);
  if (document.activeElement !== $("seconds")) $("seconds").value = settings.seconds ?? "";
  $("watching").hidden = settings.side !== "watch";
}
const canPlay = () => game.is_newest && game.turn === "person";
function setButtons() {
  if (!game) return;
  const old = !game.is_newest, over = game.turn === "over" && !old;
  $("undo").disabled = ui.busy || old || !(game.can_undo || game.can_restore);
  $("hint").disabled = ui.busy || over || (!old && game.turn === "agent");
  $("agent").disabled = ui.busy || old || game.turn !== "agent";
  $("agent").hidden = game.settings.side !== "watch" && failed !== game.version;
  $("new").disabled = ui.busy;
  $("new").classList.toggle("main", over);
  $("review").disabled = ui.busy || !game.unsearched;
  $("list-play").disabled = ui.busy || !canPlay();
  $("back").hidden = game.is_newest;
  for (const button of document.querySelectorAll("[data-overlay]")) button.setAttribute("aria-pressed", String(button.dataset.overlay === ui.overlay));
}

function play(action) {
  const {label, warning} = game.legal.find((move) => move.action === action), version = game.version;
  // With one player, quick clicks on one button are meant as several moves.
  if (game.game.num_players > 1) spendClick();
  if (!warning) return act("move", {action});
  $("warning-text").textContent = warning;
  $("anyway").textContent = capital(label) + " anyway";
  $("anyway").onclick = () => { spendClick(); act("move", {action, version}); };
  $("warning-dialog").showModal();
}
async function browse(ply) {
  if (ply >= 0 && ply <= game.moves.length) await busily(() => load(ply === game.moves.length ? null : ply));
}
/* Swapping sides with the agent starts a new game. Any other change continues this one. */
function chooseSide() {
  const side = $("side").value, swaps = [side, game.settings.side].every((each) => each === "first" || each === "second");
  player.set(false);
  return swaps && game.moves.length ? act("new", {side}) : act("settings", {side});
}
async function hint() {
  if (!await act("analyse", {ply: game.shown}, "Searching …")) return;
  const best = game.analysis.moves.find((move) => move.best);
  ui.hinted = game.analysis.best_action;
  drawBoard();
  say(`The agent would play ${best.label}.`);
}
const hintedCells = () => {
  const move = shows() ? null : game.legal.find((move) => move.action === ui.hinted);
  return new Set(move ? move.cells : []);
};
async function record() {
  try {
    const text = JSON.stringify(await ask("record"));
    $("record-area").value = text;
    $("record-text").textContent = "The game's actions, in order.";
    $("record-dialog").showModal();
    $("record-area").select();
    await navigator.clipboard.writeText(text);
    $("record-text").textContent = "Copied to the clipboard.";
  } catch (error) { if (error.code) say(error.message, true); }
}

$("undo").addEventListener("click", () => game.can_undo ? act("undo") : act("restore"));
$("hint").addEventListener("click", hint);
$("agent").addEventListener("click", () => { player.set(false); act("agent"); });
$("play").addEventListener("click", () => { player.set(!player.isPlaying); goOn(); });
$("new").addEventListener("click", () => act("new"));
$("record").addEventListener("click", record);
$("review").addEventListener("click", review);
$("back").addEventListener("click", () => browse(game.moves.length));
$("help").addEventListener("click", () => $("help-dialog").showModal());
$("list-form").addEventListener("submit", (event) => { event.preventDefault(); if ($("list").value !== "") play(Number($("list").value)); });
$("side").addEventListener("change", chooseSide);
$("step").addEventListener("change", () => act("settings", {step: Number($("step").value)}, "Loading the checkpoint …"));
$("seconds").addEventListener("change", () => act("settings", {seconds: Number($("seconds").value)}, "Preparing the search. The first time, compiling it can take a minute …"));
$("simulations").addEventListener("change", () => act("settings", {simulations: Number($("simulations").value)}));
$("always").addEventListener("change", goOn);
for (const button of document.querySelectorAll("[data-overlay]")) button.addEventListener("click", () => setOverlay(button.dataset.overlay));
document.addEventListener("visibilitychange", () => { if (!document.hidden && game && !ui.busy && game.is_newest) busily(() => load(null)); });
document.addEventListener("keydown", (event) => {
  if (!game || isForControl(event) || document.querySelector("dialog[open]")) return;
  const target = event.target, key = event.key;
  const arrows = {ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1]};
  const press = (id) => () => $(id).click();
  const keys = {u: press("undo"), h: press("hint"), n: press("new"), r: record, l: press("switch"), p: press("play"), a: press("agent"), g: press("review"),
    o: () => setOverlay(OVERLAYS[(OVERLAYS.indexOf(ui.overlay) + 1) % OVERLAYS.length]), m: () => $("list").focus(), "?": press("help"),
    "[": () => browse(game.shown - 1), "]": () => browse(game.shown + 1), Escape: () => { if (ui.picked.length) { ui.picked = []; drawBoard(); } else if (!game.is_newest) browse(game.moves.length); }};
  if (arrows[key]) moveCursor(...arrows[key].map((step) => isFlipped(game.board) ? -step : step));
  else if ((key === "Enter" || key === " ") && target.closest && target.closest(".cell")) choose(ui.cursor);
  else if (/^[1-9]$/.test(key)) digit(Number(key) - 1);
  else if (keys[key]) keys[key]();
  else return;
  event.preventDefault();
});
function digit(k) {
  const board = game.board;
  if (!board.cells.length) return;
  if (board.style === "drop" ? k < board.columns : board.cells.length <= 9 && k < board.cells.length) { ui.cursor = k; choose(k); }
}
keepSwitch(() => { if (game) show(game); });
refresh();
