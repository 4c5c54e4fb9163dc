/* The board: rendering, and input by mouse, touch and keyboard. */
"use strict";
const CHESS = {k: "♚", q: "♛", r: "♜", b: "♝", n: "♞", p: "♟\uFE0E"};  // U+FE0E selects the text glyph, not the emoji
const MAX_BUTTONS = 8;

/* A person who plays Black, which is OpenSpiel's first player, sees a chess board from that side. */
const isFlipped = (board) => board.style === "chess" && game.settings.side === "first";
function geometry(board) {
  const hex = board.style === "hex", left = board.row_labels.some(Boolean) ? 56 : 12, h = hex ? 86.6 : 100, top = hex ? 62 : 46;
  return {
    width: left + board.columns * 100 + (hex ? (board.rows - 1) * 50 + 16 : 12),
    height: top + (board.rows - 1) * h + 100 + (hex ? 24 : 12),
    left, top,
    at: (cell) => {
      const i = isFlipped(board) ? board.cells.length - 1 - cell : cell;
      const r = Math.floor(i / board.columns);
      return [left + i % board.columns * 100 + 50 + (hex ? r * 50 : 0), top + r * h + 50];
    },
  };
}
function drawBoard() {
  const board = game.board, place = $("board");
  const hadFocus = place.contains(document.activeElement);
  fillList();
  drawDiscCount(board);
  // An image keeps its size while the next one loads, whereas a new element would have none.
  if (game.picture && place.firstChild?.matches("img")) { place.firstChild.src = game.picture; return; }
  place.replaceChildren();
  if (game.picture) { place.append(make("img", {alt: "Position", src: game.picture})); return; }
  if (!board.cells.length) { place.append(make("pre", {"aria-label": "Position", tabindex: "0"}, board.text)); return; }
  const size = geometry(board), count = board.rows * board.columns;
  ui.cursor = Math.min(ui.cursor, count - 1);
  const svg = draw(place, "svg", {viewBox: `0 0 ${size.width} ${size.height}`, role: "grid", "aria-label": "Board", class: board.style + (game.winning_cells.length ? " decided" : "")});
  const area = {x: size.left, y: size.top, width: board.columns * 100, height: board.rows * 100};
  if (board.style === "drop") draw(svg, "rect", {...area, rx: 14, class: "frame"});
  if (board.style === "stones") drawLines(svg, board, size, area);
  drawAxes(svg, board, size);
  if (board.style === "hex") drawEdges(svg, board, size);
  const next = canPlay() ? continuations() : [], step = ui.picked.length;
  const targets = new Set(next.map((move) => move.cells[step])), captures = new Set(next.filter(capturesNext).map((move) => move.cells[step]));
  const legal = new Set(canPlay() ? starts() : []);
  const overlay = overlayNumbers(), landing = landings(), hinted = hintedCells();
  for (let row = 0; row < board.rows; row++) {
    const group = draw(svg, "g", {role: "row"});
    for (let column = 0; column < board.columns; column++) {
      const i = row * board.columns + column;
      drawCell(group, size, i, {isLegal: legal.has(board.style === "drop" ? column : i), isTarget: targets.has(i), isCapture: captures.has(i), isLanding: landing.has(i), isHinted: hinted.has(i), number: overlay.get(i)});
    }
  }
  drawLineSteps(svg, size);
  if (board.caption) place.append(make("p", {class: "caption"}, board.caption));
  if (hadFocus) focusCell();
}
function drawDiscCount(board) {
  $("discs").hidden = board.style !== "discs";
  $("discs").replaceChildren(...($("discs").hidden ? [] : game.game.players).map((name, player) => {
    const count = board.cells.filter((piece) => piece && piece[1] === player).length;
    return make("span", {}, make("span", {class: "chip " + name}), `${capital(name)} ${count}`);
  }));
}
function drawLines(svg, board, size, area) {
  draw(svg, "rect", {...area, rx: 6, class: "base wood"});
  const [left, top] = size.at(0), [right, bottom] = size.at(board.rows * board.columns - 1);
  for (let c = 0; c < board.columns; c++) draw(svg, "line", {x1: left + c * 100, x2: left + c * 100, y1: top, y2: bottom, class: "gridline"});
  for (let r = 0; r < board.rows; r++) draw(svg, "line", {x1: left, x2: right, y1: top + r * 100, y2: top + r * 100, class: "gridline"});
}
function drawAxes(svg, board, size) {
  board.column_labels.forEach((label, c) => draw(svg, "text", {x: size.at(c)[0], y: 24, class: "axis"}, board.style === "drop" ? String(c + 1) : label));
  board.row_labels.forEach((label, r) => draw(svg, "text", {x: board.style === "hex" ? size.at(r * board.columns)[0] - 84 : size.left - 28, y: size.at(r * board.columns)[1], class: "axis"}, label));
}
/* Hex: each player's two edges, in the colour of the pieces that must connect them. */
function drawEdges(svg, board, size) {
  const last = board.columns - 1, bottom = (board.rows - 1) * board.columns;
  const along = (cells, corners) => cells.flatMap((i) => corners.map((k) => hexPoint(...size.at(i), 64, k))).join(" ");
  const rows = [...Array(board.rows).keys()].map((r) => r * board.columns), columns = [...Array(board.columns).keys()];
  const [first, second] = game.game.players;
  draw(svg, "polyline", {points: along(columns, [4, 5, 0]), class: "edge " + first});
  draw(svg, "polyline", {points: along(columns.map((c) => bottom + c), [3, 2, 1]), class: "edge " + first});
  draw(svg, "polyline", {points: along(rows, [4, 3, 2]), class: "edge " + second});
  draw(svg, "polyline", {points: along(rows.map((i) => i + last), [5, 0, 1]), class: "edge " + second});
}
/* Corner `k` of a hexagon, clockwise from the upper right. */
function hexPoint(x, y, radius, k) {
  const a = Math.PI / 180 * (60 * k - 30);
  return `${(x + radius * Math.cos(a)).toFixed(1)},${(y + radius * Math.sin(a)).toFixed(1)}`;
}
const hexPoints = (x, y, radius) => [...Array(6).keys()].map((k) => hexPoint(x, y, radius, k)).join(" ");
function cellName(i) {
  const board = game.board, r = Math.floor(i / board.columns), c = i % board.columns;
  return board.style === "drop" ? `column ${c + 1}, row ${board.rows - r}` : `${board.column_labels[c]}${board.row_labels[r]}`;
}
function pieceName([token, owner]) {
  const name = owner === null ? "" : game.game.players[owner];
  return ["chess", "planes"].includes(game.board.style) || !name ? `${name} ${token}`.trim() : name;
}
function drawCell(parent, size, i, {isLegal, isTarget, isCapture, isLanding, isHinted, number}) {
  const board = game.board, [x, y] = size.at(i), piece = board.cells[i], style = board.style, isWinner = game.winning_cells.includes(i);
  const isLast = game.last_cells.includes(i);
  const description = [piece ? pieceName(piece) : "empty", isWinner && "part of the win", isLast && "last move", isLegal && "can be played", isCapture && "capture", isHinted && "hint", number && `${ui.overlay} ${number.text}`];
  const cell = draw(parent, "g", {role: "gridcell", class: "cell" + (isLegal ? " legal" : "") + (isWinner ? " winner" : ""), tabindex: i === ui.cursor ? "0" : "-1", "data-cell": i, "aria-label": `${cellName(i)}: ${description.filter(Boolean).join(", ")}`});
  const square = {x: x - 50, y: y - 50, width: 100, height: 100};
  if (style === "hex") draw(cell, "polygon", {points: hexPoints(x, y, 57), class: "base"});
  else if (style === "stones") draw(cell, "rect", {...square, fill: "transparent"});
  else if (style === "drop") { draw(cell, "rect", {...square, fill: "transparent"}); draw(cell, "circle", {cx: x, cy: y, r: 42, class: "hole"}); }
  else draw(cell, "rect", {...square, class: "base" + (style === "discs" ? " felt" : style === "chess" && (Math.floor(i / board.columns) + i % board.columns) % 2 ? " dark" : "")});
  if (isLast && (style === "chess" || style === "planes" || game.last_cells.length > 1 || !piece)) draw(cell, "rect", {...square, class: "last under"});
  if (piece) drawPiece(draw(cell, "g", {class: "stone"}), style, piece, x, y);
  else if (isLanding && !number) drawPiece(draw(cell, "g", {class: "ghost"}), style, ["x", game.to_play], x, y);
  if (number) {
    draw(cell, "circle", {cx: x, cy: y, r: 41, class: "heat" + (number.best ? " best" : ""), "fill-opacity": (0.08 + 0.6 * number.weight).toFixed(3)});
    const down = piece ? 31 : 0;
    draw(cell, "rect", {x: x - 38, y: y - 17 + down, width: 76, height: 34, rx: 8, class: "tag", "fill-opacity": 0.85});
    draw(cell, "text", {x, y: y + down, class: "number"}, number.text);
  } else if (isTarget && !isCapture && !piece && (ui.picked.length || style === "discs")) draw(cell, "circle", {cx: x, cy: y, r: 12, class: "dot"});
  else if (isTarget && !isCapture && ui.picked.length) draw(cell, "circle", {cx: x - 34, cy: y - 34, r: 9, class: "dot"});
  if (isCapture) draw(cell, "circle", {cx: x, cy: y, r: 45, class: "capture"});
  if (isWinner) for (const name of ["wonrim", "won"]) draw(cell, "circle", {cx: x, cy: y, r: 36, class: name});
  else if (isLast && piece && style !== "chess" && !isWord(piece) && !(style === "planes" && piece[0].length > 1)) draw(cell, "circle", {cx: x, cy: y, r: 10, class: "lastdot"});
  if (isHinted) draw(cell, "circle", {cx: x, cy: y, r: 40, class: "hint"});
  if (ui.picked.includes(i)) draw(cell, "circle", {cx: x, cy: y, r: 44, class: "picked"});
  if (style === "hex") draw(cell, "polygon", {points: hexPoints(x, y, 50), class: "cursor"});
  else draw(cell, "rect", {x: x - 46, y: y - 46, width: 92, height: 92, rx: 6, class: "cursor"});
  cell.addEventListener("click", () => { ui.cursor = i; choose(i); });
  cell.addEventListener("mouseenter", () => aim(i));
  cell.addEventListener("mouseleave", () => aim(-1));
}
/* Preview where a click on this cell would place the piece. */
function aim(i) {
  const drops = game.board.style === "drop", columns = game.board.columns;
  for (const cell of $("board").querySelectorAll(".cell")) {
    const other = Number(cell.dataset.cell);
    cell.classList.toggle("aim", i >= 0 && (drops ? other % columns === i % columns : other === i));
  }
}
const isWord = ([, owner]) => owner === null || ["X", "O"].includes(game.game.players[owner]);
function drawPiece(place, style, [token, owner], x, y) {
  const name = owner === null ? "nobody" : game.game.players[owner];
  if (style === "chess") draw(place, "text", {x, y, class: "glyph " + name}, CHESS[token.toLowerCase()]);
  else if (name === "X") draw(place, "path", {d: `M${x - 25} ${y - 25}L${x + 25} ${y + 25}M${x + 25} ${y - 25}L${x - 25} ${y + 25}`, class: "mark X"});
  else if (name === "O") draw(place, "circle", {cx: x, cy: y, r: 27, class: "mark O"});
  else if (owner === null || !name) draw(place, "text", {x, y, class: "token"}, token);
  else {
    draw(place, "circle", {cx: x, cy: y, r: 40, class: "piece " + name});
    if (style === "planes") draw(place, "text", {x, y, class: "token on " + name}, token.slice(1));
    else if ("8*".includes(token)) draw(place, "text", {x, y, class: "crown"}, "♛");  // a king in checkers
  }
}
function drawLineSteps(svg, size) {
  if (!ui.line || !shows()) return;
  ui.line.forEach((step, k) => {
    if (!step.cells.length) return;
    const [x, y] = size.at(step.cells.at(-1));
    draw(svg, "circle", {cx: x + 30, cy: y - 30, r: 19, class: "step"});
    draw(svg, "text", {x: x + 30, y: y - 29, class: "steptext"}, String(k + 1));
  });
}
/* The moves that begin with the picked cells, and need another click. */
const continuations = () => game.legal.filter((move) => move.cells.length > ui.picked.length && ui.picked.every((cell, k) => move.cells[k] === cell));
/* Whether the next click of a move takes the opponent's piece. En passant, only the notation shows it. */
function capturesNext(move) {
  const piece = game.board.cells[move.cells[ui.picked.length]];
  return ui.picked.length > 0 && (piece?.[1] === 1 - game.to_play || (game.board.style === "chess" && move.name.includes("x")));
}
/* Cells that can be clicked next; columns in games where pieces drop. */
function starts() {
  const n = ui.picked.length, drops = game.board.style === "drop";
  const cells = continuations().map((move) => drops ? move.cells[n] % game.board.columns : move.cells[n]);
  return n ? cells.concat(game.legal.filter((move) => move.cells.length).map((move) => move.cells[0])) : cells;
}
const landings = () => new Set(canPlay() && game.game.num_players > 1 && game.board.style !== "chess" ? game.legal.filter((move) => move.cells.length === 1).map((move) => move.cells[0]) : []);
function choose(cell) {
  if (!canPlay() || ui.busy) { if (!game.is_newest) say("This is an earlier position. Press Esc to return to the game.", true); return; }
  const drops = game.board.style === "drop";
  const matching = (path) => game.legal.filter((move) => path.every((c, k) => drops ? move.cells[k] % game.board.columns === c % game.board.columns : move.cells[k] === c) && move.cells.length >= path.length);
  let path = [...ui.picked, cell], found = matching(path);
  if (!found.length) { path = [cell]; found = matching(path); }
  if (!found.length) { ui.picked = []; drawBoard(); say(`No legal move at ${cellName(cell)}.`, true); return; }
  if (found.length === 1 && (found[0].cells.length === path.length || path.length > 1)) { play(found[0].action); return; }
  if (found.every((move) => move.cells.length === path.length)) { offer(found); return; }
  ui.picked = path;
  drawBoard();
  say("From " + path.map(cellName).join(" to ") + (path.length > 1 ? ": choose the next cell." : ": choose a destination."));
}
function offer(moves) {
  const rank = (move) => ["=Q", "=R", "=B", "=N", ""].findIndex((promotion) => move.label.includes(promotion));
  spendClick();
  $("choices").replaceChildren(...moves.toSorted((a, b) => rank(a) - rank(b)).map((move) => make("button", {type: "button", onclick: () => { $("choice-dialog").close(); play(move.action); }}, move.label)));
  $("choice-dialog").showModal();
}
/* Moves without a cell (a pass, the directions of 2048) get buttons, or a list if there are many. */
function fillList() {
  const list = $("list"), kept = list.value, apart = canPlay() ? game.legal.filter((move) => !move.cells.length) : [];
  list.replaceChildren(...game.legal.map((move) => make("option", {value: move.action}, move.label)));
  if (game.legal.some((move) => String(move.action) === kept)) list.value = kept;
  if (canPlay()) {
    // Buttons stay, disabled, while their moves are illegal, so that no other takes their place.
    const known = new Map([...ui.apart, ...apart].map((move) => [move.action, move]));
    ui.apart = known.size <= MAX_BUTTONS ? [...known.values()].sort((a, b) => a.action - b.action) : apart;
  }
  const areFew = ui.apart.length <= MAX_BUTTONS;
  $("others").replaceChildren(...(areFew ? ui.apart : []).map(({action, label}) =>
    make("button", {type: "button", disabled: !apart.some((move) => move.action === action), onclick: () => play(action)}, capital(label))));
  $("list-form").classList.toggle("deep", areFew);
}
function focusCell() {
  const cell = $("board").querySelector(`[data-cell="${ui.cursor}"]`);
  if (cell) cell.focus({preventScroll: true});
}
function moveCursor(rows, columns) {
  const board = game.board;
  if (!board.cells.length) return;
  const r = Math.min(Math.max(Math.floor(ui.cursor / board.columns) + rows, 0), board.rows - 1);
  const c = Math.min(Math.max(ui.cursor % board.columns + columns, 0), board.columns - 1);
  $("board").querySelector(".cell[tabindex='0']").setAttribute("tabindex", "-1");
  ui.cursor = r * board.columns + c;
  $("board").querySelector(`[data-cell="${ui.cursor}"]`).setAttribute("tabindex", "0");
  focusCell();
}
