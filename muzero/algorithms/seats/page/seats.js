/* The page of a game with seats. The server sends only what the person may know. */
let table = null, isBusy = false;

function show(view) {
  table = view;
  $("title").textContent = document.title = view.game.replaceAll("_", " ");
  const isOver = view.returns !== null;
  $("headline").textContent = isOver ? `${view.is_truncated ? "Stopped at the move limit" : "Game over"}: ${signed(view.returns[view.seat - 1])}` : "Your move";
  say(isOver ? "Returns by seat: " + view.returns.map(signed).join(", ") : `You have seat ${view.seat} of ${view.num_seats}.`);
  $("text").textContent = view.text;
  const hadFocus = $("legal").contains(document.activeElement);
  $("legal").replaceChildren(...view.legal.map(({action, name}) => make("button", {type: "button", onclick: () => { spendClick(); send("move", {action}); }}, name)));
  if (hadFocus) ($("legal").firstChild || $("new")).focus();
  $("count").textContent = view.num_games;
  $("total").textContent = signed(view.total);
  fillSelect($("seat"), Array.from({length: view.num_seats}, (_, index) => [String(index + 1), String(index + 1)]), String(view.seat));
}
async function send(name, fields = {}) {
  if (isBusy || table === null) return;
  isBusy = true;
  try { show(await ask(name, {version: table.version, ...fields})); }
  catch (error) { if (error.code === "stale") await load(); else say(error.message, true); }
  isBusy = false;
}
async function load() {
  try { show(await ask("state")); } catch (error) { say(error.message, true); }
}

$("new").addEventListener("click", () => send("new"));
$("seat").addEventListener("change", () => send("new", {side: $("seat").value}));
load();
