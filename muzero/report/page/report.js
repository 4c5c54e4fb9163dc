/* Switches the x axis of the curves, and steps through a game or an episode. */
"use strict";
const $ = (id) => document.getElementById(id), SVG = "http://www.w3.org/2000/svg";
for (const button of document.querySelectorAll("[data-axis]")) button.onclick = () => {
  for (const other of document.querySelectorAll("[data-axis]")) other.setAttribute("aria-pressed", other === button);
  for (const set of document.querySelectorAll("[data-over]")) set.hidden = set.dataset.over !== button.dataset.axis;
};
const data = JSON.parse($("data").textContent), place = $("shown");
const STONES = ["drop", "stones", "discs", "hex"];
let game = 0, at = 0;
const positions = () => data.games[game].positions;
function draw(parent, name, attributes, text) {
  const node = document.createElementNS(SVG, name);
  for (const [key, value] of Object.entries(attributes)) node.setAttribute(key, value);
  if (text !== undefined) node.textContent = text;
  parent.append(node);
  return node;
}
/* Draws the board and highlights the cells that the last move changed. */
function drawBoard(cells, before) {
  const {rows, columns, style} = data, hex = style === "hex", width = columns * 100 + (hex ? (rows - 1) * 50 : 0);
  // The board shrinks to fit, so a larger one needs larger labels.
  const size = Math.max(width, 300) / 24, margin = 2 * size;
  const svg = draw(place, "svg", {viewBox: `${-margin} ${-margin} ${width + margin} ${rows * 100 + margin}`, class: style, role: "img", "aria-label": "Board"});
  const label = (x, y, text) => draw(svg, "text", {x, y, class: "label", "font-size": size}, text);
  data.column_labels.forEach((text, column) => label(column * 100 + 50, -size, text));
  data.row_labels.forEach((text, row) => label((hex ? row * 50 : 0) - size, row * 100 + 50, text));
  cells.forEach((piece, i) => {
    const row = Math.floor(i / columns), x = (i % columns) * 100 + 50 + (hex ? row * 50 : 0), y = row * 100 + 50;
    draw(svg, "rect", {x: x - 50, y: y - 50, width: 100, height: 100, class: "cell"});
    if (style === "drop") draw(svg, "circle", {cx: x, cy: y, r: 40, class: "hole"});
    if (piece) {
      const isStone = piece[1] !== null && STONES.includes(style);
      if (isStone) draw(svg, "circle", {cx: x, cy: y, r: 40, class: `piece p${piece[1]}`});
      else draw(svg, "text", {x, y, class: "token"}, piece[0]);
    }
    if (before && JSON.stringify(before[i]) !== JSON.stringify(piece)) draw(svg, "rect", {x: x - 46, y: y - 46, width: 92, height: 92, rx: 10, class: "now"});
  });
}
/* Says which side the agent has, and shows its pieces. */
function showSide() {
  const {seat, moves_first} = data.games[game], side = $("side");
  if (seat === undefined) return;
  side.replaceChildren(`The agent moves ${moves_first ? "first" : "second"}`);
  const pieces = positions().flatMap(({board}) => (Array.isArray(board) ? board : []));
  const tokens = new Set(pieces.filter((piece) => piece && piece[1] === seat).map((piece) => piece[0]));
  if (STONES.includes(data.style)) {
    side.append(", and plays ");
    const stone = draw(side, "svg", {viewBox: "0 0 100 100", class: data.style, role: "img", "aria-label": [...tokens].join(" ")});
    draw(stone, "circle", {cx: 50, cy: 50, r: 46, class: `piece p${seat}`});
  } else if (tokens.size) side.append(`, and plays ${[...tokens].sort().join(" ")}`);
}
function show() {
  const all = positions(), {board, picture, imagined, who, move, note} = all[at];
  place.replaceChildren();
  if (picture) place.append(Object.assign(new Image(), {src: picture, alt: `Step ${at}`}));
  else if (typeof board === "string") place.append(Object.assign(document.createElement("pre"), {textContent: board}));
  else drawBoard(board, at && typeof all[at - 1].board !== "string" ? all[at - 1].board : null);
  if (imagined) place.prepend(
    Object.assign(new Image(), {src: imagined, alt: "The next states as the model imagined them, and as they were"}),
    Object.assign(document.createElement("p"), {textContent: "The next moves. Top: what the model imagines from this position. Bottom: what really happened. Red cells differ."}));
  const next = move ? `${who ? who + " plays " : "then "}${move}` : data.games[game].ending || "the end";
  $("status").textContent = `${note || `after ${at} ${at === 1 ? "move" : "moves"}`}: ${next}`;
  $("back").disabled = at === 0;
  $("on").disabled = at === all.length - 1;
}
function step(by) { at = Math.min(Math.max(at + by, 0), positions().length - 1); show(); }
if (data) {
  data.games.forEach(({title}, i) => $("games").append(new Option(title, i)));
  $("games").hidden = data.games.length < 2;
  $("which").textContent = data.games.length < 2 ? data.games[0].title : "";
  $("games").onchange = (event) => { game = Number(event.target.value); at = 0; showSide(); show(); };
  $("back").onclick = () => step(-1);
  $("on").onclick = () => step(1);
  let timer = null;
  $("play").onclick = () => {
    const stop = () => { clearInterval(timer); timer = null; $("play").textContent = "Play"; };
    if (timer) { stop(); return; }
    if (at === positions().length - 1) at = 0;
    $("play").textContent = "Pause";
    timer = setInterval(() => { step(1); if (at === positions().length - 1) stop(); }, data.style ? 700 : 200);
  };
  $("stepper").onkeydown = (event) => { const by = {ArrowLeft: -1, ArrowRight: 1}[event.key]; if (by && event.target.tagName !== "SELECT") { step(by); event.preventDefault(); } };
  showSide();
  show();
}
