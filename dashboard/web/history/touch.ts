/** Touch gestures on a chart: one finger pans, and two fingers zoom. Vertical swipes still scroll the page. */
import { moved, type Range, zoomed } from './range.ts';

export interface Shown {
  range: Range;
  whole: Range;
  choose: (range: Range) => void;
}

/** Adds the touch listeners. Returns a function that removes them. */
export function addTouchGestures(element: HTMLElement, shown: () => Shown): () => void {
  let start: { range: Range; xs: number[] } | undefined;
  const placesOf = ({ touches }: TouchEvent): number[] =>
    [...touches].slice(0, 2).map(({ clientX }) => clientX);
  const begin = (event: TouchEvent): void => {
    start = { range: shown().range, xs: placesOf(event) };
  };
  const follow = (event: TouchEvent): void => {
    if (!start) return;
    const { range, xs } = start;
    const { whole, choose } = shown();
    const [first = 0, second] = placesOf(event);
    const msPerPixel = (range.toMs - range.fromMs) / element.clientWidth;
    if (second === undefined || xs[1] === undefined) {
      choose(moved(range, (xs[0]! - first) * msPerPixel, whole));
      return;
    }
    event.preventDefault();
    const apart = Math.max(10, Math.abs(second - first));
    const middle = (xs[0]! + xs[1]) / 2 - element.getBoundingClientRect().left;
    const aroundMs = range.fromMs + middle * msPerPixel;
    choose(zoomed(range, Math.abs(xs[1] - xs[0]!) / apart, { aroundMs, whole }));
  };
  element.addEventListener('touchstart', begin, { passive: true });
  element.addEventListener('touchmove', follow, { passive: false });
  element.addEventListener('touchend', begin, { passive: true });
  return () => {
    element.removeEventListener('touchstart', begin);
    element.removeEventListener('touchmove', follow);
    element.removeEventListener('touchend', begin);
  };
}
