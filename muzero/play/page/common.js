/* Shared by both pages: DOM helpers, API requests, the analysis switch and playback controls. */
"use strict";
const $ = (id) => document.getElementById(id);
const SVG = "http://www.w3.org/2000/svg";

function make(name, attributes = {}, ...children) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) {
    if (key.startsWith("on")) element.addEventListener(key.slice(2), value);
    else if (value === true) element.setAttribute(key, "");
    else if (value !== false && value !== null) element.setAttribute(key, value);
  }
  element.append(...children);
  return element;
}
function draw(parent, name, attributes = {}, text = null) {
  const element = document.createElementNS(SVG, name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  if (text !== null) element.textContent = text;
  parent.append(element);
  return element;
}
const signed = (x) => x === null || x === undefined ? "–" : Math.abs(x) < 0.005 ? "0.00" : (x < 0 ? "−" : "+") + Math.abs(x).toFixed(2);
const share = (x) => (100 * x).toFixed(x < 0.1 ? 1 : 0) + "%";
const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);
const plies = (n) => n === 1 ? "1 move" : n + " moves";

function say(text, isError = false) {
  $("note").textContent = text;
  $("note").className = isError ? "error" : "";
}
async function ask(name, body = null, query = "") {
  const options = body === null ? {} : {method: "POST", headers: {"Content-Type": "application/json"}, body: JSON.stringify(body)};
  let reply;
  try { reply = await fetch("/api/" + name + query, options); }
  catch (error) { throw Object.assign(new Error("The server is not responding. Is muzero-play still running?"), {code: "gone"}); }
  const answer = await reply.json();
  if (!reply.ok) throw Object.assign(new Error(answer.error.message), {code: answer.error.code});
  return answer;
}
function fillSelect(select, options, value) {
  const key = JSON.stringify(options);
  if (select.dataset.key !== key) { select.replaceChildren(...options.map(([name, text]) => make("option", {value: name}, text))); select.dataset.key = key; }
  select.value = value;
}
function fillSettings(settings) {
  fillSelect($("step"), settings.steps.map((step) => [String(step), "step " + step]), String(settings.step));
  if (document.activeElement !== $("simulations")) $("simulations").value = settings.simulations;
  $("simulations").max = settings.max_simulations;
}

/* The rest of a double click is dropped once it has made a move or opened a dialog. Otherwise it
   would act on the next position, or on whatever has appeared under the pointer. */
let isClickSpent = false;
const spendClick = () => { isClickSpent = true; };
for (const name of ["mousedown", "click"]) {
  document.addEventListener(name, (event) => {
    if (event.detail < 2) isClickSpent = false;
    else if (isClickSpent) { event.preventDefault(); event.stopPropagation(); }
  }, true);
}

/* A control that was set with the pointer gives up the focus, so that the arrows do not change it again. */
let usesPointer = false;
document.addEventListener("pointerdown", () => { usesPointer = true; }, true);
document.addEventListener("keydown", () => { usesPointer = false; }, true);
for (const [name, controls] of [["click", "input[type=radio]"], ["change", "select:not(#list), input[type=number]"]]) {
  document.addEventListener(name, (event) => { if (usesPointer && event.target.matches(controls)) event.target.blur(); });
}
/* Whether a key belongs to the browser or the focused control. Only the list of moves needs letters. */
function isForControl({target, key, ctrlKey, metaKey, altKey}) {
  if (ctrlKey || metaKey || altKey) return true;
  if (target.matches("#list")) return key !== "Escape";
  if (target.matches("input[type=radio]")) return key.startsWith("Arrow");
  return target.matches("select, input[type=number]") && /^(Arrow|\d$)/.test(key);
}

/* The analysis switch is stored in localStorage. Adding #analysis to the URL turns it on. */
const shows = () => document.body.classList.contains("analysis");
function keepSwitch(changed) {
  const box = $("switch");
  const set = (isOn) => { box.checked = isOn; document.body.classList.toggle("analysis", isOn); };
  let kept = null;
  try { kept = localStorage.getItem("analysis"); } catch (error) { /* storage is disabled */ }
  set(location.hash === "#analysis" || kept === "on");
  box.addEventListener("change", () => {
    set(box.checked);
    try { localStorage.setItem("analysis", box.checked ? "on" : "off"); } catch (error) { /* as above */ }
    changed();
  });
}

/* Playback state while watching the agent. */
const player = {
  isPlaying: false, last: 0, timer: 0, seconds: 1,
  /* Return whether the next move is due; if not, schedule `again` for when it is. */
  isTime(again) {
    clearTimeout(this.timer);
    const left = this.last + 1000 * this.seconds / Number($("speed").value) - performance.now();
    if (left > 3) { this.timer = setTimeout(again, left); return false; }
    this.last = performance.now();
    return true;
  },
  set(isPlaying) {
    this.isPlaying = isPlaying;
    $("play").firstChild.textContent = isPlaying ? "Pause" : "Play";
    $("play").setAttribute("aria-pressed", String(isPlaying));
  },
};

function makeChart(place, low, high, last, label) {
  place.replaceChildren();
  const w = 600, h = 130, svg = draw(place, "svg", {viewBox: `0 0 ${w} ${h}`, class: "chart", role: "img", "aria-label": label});
  const x = (k) => 46 + (w - 60) * k / last, y = (v) => 12 + (h - 24) * (high - v) / (high - low || 1);
  for (const v of [...new Set([low, (low + high) / 2, high])]) {
    draw(svg, "line", {x1: 40, x2: w - 8, y1: y(v), y2: y(v), class: "zero"});
    draw(svg, "text", {x: 2, y: y(v) + 4}, high - low < 0.1 ? String(Number(v.toPrecision(2))) : v.toFixed(high - low < 1 ? 2 : high - low < 20 ? 1 : 0));
  }
  return {svg, x, y};
}
