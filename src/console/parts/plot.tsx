import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { ticksFor } from "../query/series.ts";
import { useSize } from "./hooks.ts";

/** A named place on the horizontal axis. */
export interface Place {
  readonly name: string;
  readonly place: number;
}

export interface Point extends Place {
  readonly value: number;
}

interface Props<P extends Point> {
  readonly label: string;
  /** The pieces of the line, which are not joined. */
  readonly pieces: readonly (readonly P[])[];
  /** Ascending places from one end of the axis to the other. As many are named as fit. */
  readonly axis: readonly Place[];
  /** Events, which get a vertical line. */
  readonly marks?: readonly Place[];
  format(value: number, point: P): string;
}

/** A line chart that fills its box, and shows the value under the pointer. */
export function Plot<P extends Point>({ label, pieces, axis, marks = [], format }: Props<P>): VNode {
  const box = useRef<HTMLDivElement>(null);
  const { width, height } = useSize(box);
  const pointedPx = useSignal<number | null>(null);
  const points = pieces.flat();
  const ticks = ticksFor(points.map(({ value }) => value));
  const tickTexts = ticks.map((tick) => tick.toLocaleString("en", { maximumSignificantDigits: 12 }));
  const low = ticks[0] ?? 0;
  const high = ticks.at(-1) ?? 1;
  const first = axis[0]?.place ?? 0;
  const last = axis.at(-1)?.place ?? 1;
  // Names stand in the middle below their points.
  const namePx = 7 * Math.max(...axis.map(({ name }) => name.length));
  const left = Math.max(namePx / 2, ...tickTexts.map(({ length }) => 12 + 8 * length));
  const right = width - 4 - namePx / 2;
  const top = 28;
  const bottom = height - 28;
  const x = ({ place }: Place): number => left + ((right - left) * (place - first)) / (last - first || 1);
  const y = (value: number): number => bottom - ((bottom - top) * (value - low)) / (high - low);
  const nearest = (px: number): P | undefined =>
    points.reduce(
      (best, point) => (best && Math.abs(x(best) - px) <= Math.abs(x(point) - px) ? best : point),
      points[0],
    );
  let freePx = 0;
  const named = axis.filter((place) => {
    if (x(place) < freePx) return false;
    freePx = x(place) + Math.max(namePx + 24, 96);
    return true;
  });
  const anchorAt = (place: Place): "start" | "end" => (x(place) < width / 2 ? "start" : "end");
  const pointed = pointedPx.value === null ? undefined : nearest(pointedPx.value);
  const point = (px: number | null): void => {
    pointedPx.value = px;
  };
  return (
    <div
      ref={box}
      class="plot"
      onPointerMove={({ clientX, currentTarget }) => point(clientX - currentTarget.getBoundingClientRect().left)}
      onPointerLeave={() => point(null)}
    >
      {width > 0 && (
        <svg width={width} height={height} role="img" aria-label={label}>
          {ticks.map((tick, at) => (
            <g key={tick}>
              <line class="rule" x1={left} x2={right} y1={y(tick)} y2={y(tick)} />
              <text x={left - 10} y={y(tick) + 4} text-anchor="end">
                {tickTexts[at]}
              </text>
            </g>
          ))}
          {named.map((place, at) => (
            <text key={at} x={x(place)} y={height - 8} text-anchor="middle">
              {place.name}
            </text>
          ))}
          {marks.map((mark) => (
            <g key={mark.place} class="mark">
              <line x1={x(mark)} x2={x(mark)} y1={top - 8} y2={bottom} />
              {!pointed && mark === marks.at(-1) && (
                <text x={x(mark)} y={14} text-anchor={anchorAt(mark)}>
                  {mark.name}
                </text>
              )}
            </g>
          ))}
          {pieces.map((piece, at) => (
            <polyline
              key={at}
              class="line"
              // A line needs two points, even if it is only a dot.
              points={(piece.length === 1 ? [...piece, ...piece] : piece)
                .map((point) => `${x(point).toFixed(1)},${y(point.value).toFixed(1)}`)
                .join(" ")}
            />
          ))}
          {pointed && (
            <>
              <circle cx={x(pointed)} cy={y(pointed.value)} r={4} />
              <text class="pointed" x={x(pointed)} y={14} text-anchor={anchorAt(pointed)}>
                {pointed.name}: {format(pointed.value, pointed)}
              </text>
            </>
          )}
        </svg>
      )}
    </div>
  );
}
