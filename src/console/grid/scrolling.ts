/** Scrolling over more rows than a browser can give room to. */
import { useSignal } from "@preact/signals";
import type { RefObject } from "preact";
import { useSize } from "../parts/hooks.ts";

export const [rowPx, headPx] = [30, 34];
/** Browsers limit an element's height, and place things inexactly long before that. */
const bodyPxMax = 6_000_000;

interface Scrolling {
  /** Height of the element that holds the rows. */
  readonly bodyPx: number;
  /** Distance by which each row lies above its true place. */
  readonly shiftPx: number;
  /** The first row on the screen, and the one after the last. */
  readonly rows: readonly [from: number, to: number];
  readonly leftPx: number;
  readonly widthPx: number;
  readonly onScroll: () => void;
  readonly onWheel: (event: WheelEvent) => void;
  /** Scrolls as little as needed to show a row between two horizontal places. */
  readonly reveal: (row: number, fromPx: number, toPx: number) => void;
}

/** Follows the scrolling of `box`. In a long grid its bar covers all rows, while wheel and keys still move row by row. */
export function useScrolling(box: RefObject<HTMLElement | null>, count: number): Scrolling {
  const { width, height } = useSize(box);
  const position = useSignal({ topPx: 0, barPx: 0, leftPx: 0 });
  const viewPx = Math.max(rowPx, height - headPx);
  const bodyPx = Math.min(bodyPxMax, count * rowPx);
  const topPxMax = Math.max(0, count * rowPx - viewPx);
  const scale = count * rowPx > bodyPxMax ? topPxMax / (bodyPx - viewPx) : 1;

  function scrollTo(wantedPx: number, leftPx: number): void {
    const topPx = Math.max(0, Math.min(topPxMax, wantedPx));
    box.current?.scrollTo(leftPx, topPx / scale);
    position.value = { topPx, barPx: box.current?.scrollTop ?? 0, leftPx: box.current?.scrollLeft ?? 0 };
  }

  const topPx = Math.min(topPxMax, position.value.topPx);
  const first = Math.floor(topPx / rowPx);
  return {
    bodyPx,
    shiftPx: scale === 1 ? 0 : topPx - position.value.barPx,
    rows: [first, Math.min(count, Math.ceil((topPx + viewPx) / rowPx))],
    leftPx: position.value.leftPx,
    widthPx: width,
    onScroll() {
      const { scrollTop = 0, scrollLeft = 0 } = box.current ?? {};
      const old = position.peek();
      position.value = {
        topPx: scrollTop === old.barPx ? old.topPx : scrollTop * scale,
        barPx: scrollTop,
        leftPx: scrollLeft,
      };
    },
    onWheel(event) {
      if (scale === 1 || event.ctrlKey || event.shiftKey) return;
      event.preventDefault();
      const unitPx = event.deltaMode === 0 ? 1 : rowPx;
      scrollTo(position.peek().topPx + event.deltaY * unitPx, position.peek().leftPx + event.deltaX * unitPx);
    },
    reveal(row, fromPx, toPx) {
      const old = position.peek();
      const wantedPx = row < 0 ? old.topPx : Math.min(row * rowPx, Math.max(old.topPx, (row + 1) * rowPx - viewPx));
      scrollTo(wantedPx, Math.min(fromPx, Math.max(old.leftPx, toPx - width)));
    },
  };
}
