/* The episode page: the rendered environment with play, pause, step and speed controls. */
"use strict";
let episode = null, isBusy = false, values = [];
/* The reward scale depends on the environment, so small numbers keep three significant digits. */
const isSmall = (x) => x !== 0 && Math.abs(x) < 0.1;
const rounded = (x) => Number(isSmall(x) ? x.toPrecision(3) : x.toFixed(2));
const signedValue = (x) => isSmall(x) ? (x < 0 ? "−" : "+") + rounded(Math.abs(x)) : signed(x);

async function busily(name, body = {}) {
  if (isBusy) return;
  isBusy = true;
  setButtons();
  try { show(await ask(name, {version: episode.version, ...body})); }
  catch (error) {
    player.set(false);
    if (error.code === "stale") { await load(); say("The episode changed in another window. This is its current state.", true); }
    else { fillSettings(episode.settings); say(error.message, true); }
  }
  isBusy = false;
  setButtons();
  queueMicrotask(goOn);
}
async function load() {
  try {
    const record = await ask("record");
    values = record.values;
    show(await ask("state"));
  } catch (error) { say(error.message, true); }
}
function goOn() {
  if (!player.isPlaying || isBusy) return;
  if (episode.episode.is_over) player.set(false);
  else if (player.isTime(goOn)) busily("agent");
}

function show(view) {
  episode = view;
  const {name, num_steps: count, scores, is_over: isOver, seed} = view.episode;
  values.length = Math.min(values.length, count);
  if (count > values.length && view.value !== null) values[count - 1] = view.value;
  player.seconds = 1 / view.episode.steps_per_second;
  $("title").textContent = name.replaceAll("_", " ");
  document.title = name + " – muzero-play";
  const score = scores.map(rounded).join(" : ");
  // Update only when the status changes; announcing every move would flood a screen reader.
  const headline = isOver ? `Episode over: ${score} points` : count ? "The agent is playing" : "Ready";
  if ($("headline").textContent !== headline) { $("headline").textContent = headline; say(isOver ? `${view.is_truncated ? "A limit stopped it" : "It ended"} after ${plies(count)}.` : count ? "" : "Press Play to start."); }
  $("picture").hidden = view.picture === null;
  if (view.picture !== null) $("picture").src = view.picture;
  $("model").hidden = view.imagined === null;
  if (view.imagined !== null) $("imagined").src = view.imagined;
  $("text").hidden = view.text === null;
  $("text").textContent = view.text || "";
  $("remark").textContent = view.remark;
  $("score").textContent = score;
  $("count").textContent = String(count);
  $("last").textContent = view.last || "–";
  $("seed").textContent = String(seed);
  fillSettings(view.settings);
  if (shows()) { drawValues(); drawSearch(view.analysis); }
  setButtons();
}
function setButtons() {
  if (!episode) return;
  const isOver = episode.episode.is_over;
  $("play").disabled = isOver;
  $("agent").disabled = isOver || player.isPlaying;
  $("new").classList.toggle("main", isOver);
}
function drawValues() {
  const known = values.filter((v) => v !== undefined), low = Math.min(0, ...known), high = known.some(Boolean) ? Math.max(0, ...known) : 0.1;
  const chart = makeChart($("values"), low, high, Math.max(values.length - 1, 1), "Value over the episode");
  draw(chart.svg, "polyline", {points: values.map((v, k) => v === undefined ? "" : `${chart.x(k)},${chart.y(v)}`).join(" "), class: "curve"});
}
function drawSearch(analysis) {
  $("search-text").textContent = analysis ? `Value ${signedValue(analysis.value)}, network value ${signedValue(analysis.network_value)}; ${analysis.made} simulations with the weights of step ${analysis.step}. Predicted line: ${analysis.line.join(", ")}.` : "No move yet.";
  $("roots").tBodies[0].replaceChildren(...(analysis ? analysis.moves : []).map((move) => make("tr", {},
    make("td", {}, (move.best ? "★ " : "") + move.name), make("td", {}, share(move.prior)), make("td", {}, String(move.visits)),
    make("td", {}, move.visits ? signedValue(move.q) : "–"), make("td", {}, share(move.policy)))));
}

$("play").addEventListener("click", () => { player.set(!player.isPlaying); setButtons(); goOn(); });
$("agent").addEventListener("click", () => busily("agent"));
$("new").addEventListener("click", () => busily("new"));
$("speed").addEventListener("change", goOn);
$("step").addEventListener("change", () => busily("settings", {step: Number($("step").value)}));
$("simulations").addEventListener("change", () => busily("settings", {simulations: Number($("simulations").value)}));
document.addEventListener("keydown", (event) => {
  if (isForControl(event)) return;
  const id = {p: "play", a: "agent", n: "new", l: "switch"}[event.key];
  if (id) { event.preventDefault(); $(id).click(); }
});
keepSwitch(() => { if (episode) show(episode); });
load();
