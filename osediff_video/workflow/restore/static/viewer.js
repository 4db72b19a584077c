// Turn each pair of pictures in the report into a wipe with zoom. No module: file:// pages cannot load one.
'use strict';

const FIT = 0;
const WIPE_STEP = 0.05;
const PAN_STEP_PX = 60;
const SHAPE_TOLERANCE = 0.01;
const ARROWS = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] };

const clamp = (value, least, most) => Math.min(Math.max(value, least), most);
const ratioOf = (image) => image.naturalWidth / image.naturalHeight;
const copyOf = (id) => document.getElementById(id).content.firstElementChild.cloneNode(true);

/** Resolve with a picture once it is loaded. */
function load(address) {
  return new Promise((resolve, reject) => {
    const image = new Image();
    image.onload = () => resolve(image);
    image.onerror = reject;
    image.src = address;
  });
}

class Viewer {
  zoom = FIT;
  wantedZoom = FIT;
  centre = [0.5, 0.5];  // the point of the picture in the middle, as shares of its size
  fullSize = null;
  drag = null;

  /** ratio: width to height of the result. */
  constructor(stage, ratio) {
    this.stage = stage;
    this.ratio = ratio;
    this.images = [...stage.querySelectorAll('img')];
    this.previews = this.images.map((image) => image.src);
    this.handle = copyOf('wipe');
    this.zooms = copyOf('zooms');
    this.canZoom = Boolean(this.images[1].dataset.full);

    stage.classList.add('viewer');
    stage.style.setProperty('--ratio', ratio);
    stage.setAttribute('role', 'group');
    stage.setAttribute('aria-label', 'Picture; when zoomed, drag or use the arrow keys to pan');
    stage.append(this.handle);
    if (this.canZoom) stage.after(this.zooms);
    this.setWipe(0.5);
    this.place();
    this.listen();
  }

  listen() {
    const { stage } = this;
    stage.onpointerdown = (event) => this.press(event);
    stage.onpointermove = (event) => this.move(event);
    stage.onlostpointercapture = () => { this.drag = null; };
    stage.ondblclick = (event) => this.toggleZoom(event);
    stage.onkeydown = (event) => this.pressKey(event);
    for (const button of this.zooms.querySelectorAll('button')) {
      button.onclick = () => this.setZoom(Number(button.value));
    }
    new ResizeObserver(() => this.place()).observe(stage);
  }

  press(event) {
    if (event.button !== 0 || !event.isPrimary) return;
    const pans = this.zoom !== FIT && event.target !== this.handle;
    this.drag = { pans, x: event.clientX, y: event.clientY };
    this.stage.setPointerCapture(event.pointerId);
    this.move(event);
  }

  move(event) {
    const { drag } = this;
    if (!drag || !event.isPrimary) return;
    if (drag.pans) {
      this.pan(drag.x - event.clientX, drag.y - event.clientY);
      drag.x = event.clientX;
      drag.y = event.clientY;
    } else if (!this.mayScroll(event)) {
      const box = this.stage.getBoundingClientRect();
      this.setWipe((event.clientX - box.left) / box.width);
    }
  }

  /** Return whether a finger has not moved sideways, so that it may be scrolling the page. */
  mayScroll(event) {
    const isSideways = Math.abs(event.clientX - this.drag.x) > Math.abs(event.clientY - this.drag.y);
    return event.pointerType === 'touch' && !isSideways;
  }

  pressKey(event) {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    const arrow = ARROWS[event.key];
    const isWipe = event.target === this.handle;
    if (isWipe && arrow) this.setWipe(this.wipe + (arrow[0] - arrow[1]) * WIPE_STEP);
    else if (isWipe && event.key === 'Home') this.setWipe(0);
    else if (isWipe && event.key === 'End') this.setWipe(1);
    else if (arrow && this.zoom !== FIT) this.pan(arrow[0] * PAN_STEP_PX, arrow[1] * PAN_STEP_PX);
    else return;
    event.preventDefault();
  }

  toggleZoom(event) {
    if (!this.canZoom) return;
    const box = this.images[1].getBoundingClientRect();
    this.centre = [(event.clientX - box.left) / box.width, (event.clientY - box.top) / box.height];
    this.setWipe(0.5);
    this.setZoom(this.zoom === FIT ? 1 : FIT);
  }

  setWipe(share) {
    this.wipe = clamp(share, 0, 1);
    this.stage.style.setProperty('--wipe', `${100 * this.wipe}%`);
    this.handle.setAttribute('aria-valuenow', Math.round(100 * this.wipe));
  }

  /** Load the full pictures only while they are zoomed, so that a long report stays light. */
  async setZoom(zoom) {
    this.wantedZoom = zoom;
    if (zoom === FIT) {
      this.show(FIT, this.previews, '');
      return;
    }
    const addresses = this.images.map((image, index) => image.dataset.full ?? this.previews[index]);
    this.tell('Loading…');
    const loaded = await Promise.all(addresses.map(load)).catch(() => null);
    if (this.wantedZoom !== zoom) return;
    if (!loaded) {
      this.tell('The full picture cannot be loaded.');
      return;
    }
    this.fullSize = [loaded[1].naturalWidth, loaded[1].naturalHeight];
    const caveat = this.images[0].dataset.full ? '' : ' Before is a preview, and may be reduced.';
    this.show(zoom, addresses, `Drag to pan.${caveat}`);
  }

  show(zoom, addresses, message) {
    this.zoom = zoom;
    this.images.forEach((image, index) => { image.src = addresses[index]; });
    this.stage.classList.toggle('zoomed', zoom !== FIT);
    this.stage.tabIndex = zoom === FIT ? -1 : 0;
    for (const button of this.zooms.querySelectorAll('button')) {
      button.setAttribute('aria-pressed', Number(button.value) === zoom);
    }
    this.tell(message);
    this.place();
  }

  tell(message) {
    this.zooms.querySelector('span').textContent = message;
  }

  pan(right, down) {
    const [width, height] = this.measure();
    this.centre = [this.centre[0] + right / width, this.centre[1] + down / height];
    this.place();
  }

  /** Return the shown size in CSS pixels. At 100%, a pixel of the result is one of the screen. */
  measure() {
    if (this.zoom !== FIT) return this.fullSize.map((side) => side * this.zoom / devicePixelRatio);
    const width = Math.min(this.stage.clientWidth, this.stage.clientHeight * this.ratio);
    return [width, width / this.ratio];
  }

  /** Give both pictures the same box, which keeps them aligned whatever their own sizes. */
  place() {
    const [width, height] = this.measure();
    if (!width) return;  // not laid out
    const left = this.findOffset(0, width, this.stage.clientWidth);
    const top = this.findOffset(1, height, this.stage.clientHeight);
    for (const [name, value] of Object.entries({ left, top, width, height })) {
      this.stage.style.setProperty(`--${name}`, `${value}px`);
    }
  }

  /** Return where the picture begins on an axis, and keep its centre so that it leaves no gap. */
  findOffset(axis, extent, room) {
    const margin = Math.min(0.5, room / extent / 2);
    this.centre[axis] = clamp(this.centre[axis], margin, 1 - margin);
    const offset = room / 2 - this.centre[axis] * extent;
    return Math.round(offset * devicePixelRatio) / devicePixelRatio;
  }
}

/** Leave a pair side by side if a picture is missing, or if an earlier release stored the source uncropped. */
async function addViewer(pair) {
  const images = [...pair.querySelectorAll('img')];
  const loaded = await Promise.all(images.map((image) => load(image.src))).catch(() => []);
  if (loaded.length !== 2) return;
  const [before, after] = loaded.map(ratioOf);
  const isAligned = images[0].dataset.full || Math.abs(before / after - 1) < SHAPE_TOLERANCE;
  if (isAligned) new Viewer(pair, after);
}

const nearby = new IntersectionObserver((entries) => {
  for (const { target, isIntersecting } of entries) {
    if (!isIntersecting) continue;
    nearby.unobserve(target);
    addViewer(target.querySelector('.pair'));
  }
}, { rootMargin: '100% 0px' });

for (const pair of document.querySelectorAll('.pair:not(.apart)')) nearby.observe(pair.closest('article'));

// Only the clips in view load and play, so that a long report stays light.
const inView = new IntersectionObserver((entries) => {
  for (const { target, isIntersecting } of entries) {
    if (!isIntersecting) target.pause();
    else if (matchMedia('(prefers-reduced-motion)').matches) target.preload = 'auto';
    else target.play().catch(() => {});  // it was scrolled past, or the browser wants a click
  }
});

for (const video of document.querySelectorAll('.clip video')) inView.observe(video);
