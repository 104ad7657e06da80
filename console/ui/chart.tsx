// Values over time.

import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import uPlot from 'uplot'
import { formatCompact, formatTime } from '../core/format.ts'
import { isDark } from '../core/theme.ts'

export interface Series {
  readonly label: string
  /** One for each time; null is a gap. */
  readonly values: readonly (number | null)[]
}

export interface ChartProps {
  /** For screen readers; a Card around the chart has the visible title. */
  label: string
  /** Milliseconds since the epoch, ascending. */
  times: readonly number[]
  /** At most four. */
  series: readonly Series[]
  format?: (value: number) => string
  /** Bars, for counts in intervals. */
  bars?: boolean
  /** The values are bytes, so the axis has steps of powers of two. */
  bytes?: boolean
  /** The time axis covers at least this much before the last time, so that a live chart keeps its scale. */
  spanMs?: number
  height?: number
}

const BYTE_STEPS = Array.from({ length: 50 }, (_, power) => 2 ** power)
/** The top of the axis while all values are small, so that its steps are whole numbers. */
const MIN_TOP = 4
/** Pixels, for the width of the axis of values. */
const DIGIT_WIDTH = 7
const AXIS_MARGIN = 10

/** A canvas needs the colour that a token has in the current theme. */
function resolveColor(element: HTMLElement, token: string): string {
  element.style.color = `var(${token})`
  const { color } = getComputedStyle(element)
  element.style.color = ''
  return color
}

function timeLabels(_: uPlot, times: number[], __: number, ___: number, stepMs: number): string[] {
  const [start, end] = stepMs >= 86_400_000 ? [5, 10] : stepMs >= 21_600_000 ? [5, 16] : [11, stepMs < 60_000 ? 19 : 16]
  return times.map((time) => formatTime(Math.round(time)).slice(start, end))
}

function optionsFor(element: HTMLElement, props: ChartProps, onCursor: (index: number | null) => void): uPlot.Options {
  const { series, bars, bytes, spanMs = 0, format = formatCompact, height = 180 } = props
  const axis = {
    stroke: resolveColor(element, '--text-muted'),
    font: `11px ${getComputedStyle(element).fontFamily}`,
    ticks: { show: false },
  }
  const timeRange = (plot: uPlot, min: number, max: number): uPlot.Range.MinMax => {
    const margin = bars ? (max - min) / Math.max(1, plot.data[0].length - 1) / 2 || 30_000 : 0
    return [Math.min(min - margin, max - Math.max(spanMs, 1000)), max + margin]
  }
  return {
    width: element.clientWidth,
    height,
    ms: 1,
    padding: [8, 22, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: { setCursor: [(plot) => onCursor(plot.cursor.idx ?? null)] },
    scales: { x: { range: timeRange }, y: { range: (_, __, max) => [0, Math.max(MIN_TOP, (max ?? 0) * 1.15)] } },
    axes: [
      { ...axis, size: 26, space: 72, grid: { show: false }, values: timeLabels },
      {
        ...axis,
        size: (_, labels) => AXIS_MARGIN + DIGIT_WIDTH * Math.max(1, ...(labels ?? []).map(({ length }) => length)),
        space: 34,
        ...(bytes ? { incrs: BYTE_STEPS } : {}),
        grid: { stroke: resolveColor(element, '--border'), width: 1 },
        values: (_, values) => values.map((value) => format(value)),
      },
    ],
    series: [
      {},
      ...series.map((_, index) => {
        const color = resolveColor(element, `--series-${index + 1}`)
        return {
          stroke: color,
          width: bars ? 0 : 1.75,
          fill: color.replace(')', bars ? ', 0.85)' : ', 0.08)'),
          points: { show: false },
          ...(bars ? { paths: uPlot.paths.bars!({ size: [0.8, 48] }) } : {}),
        }
      }),
    ],
  }
}

export function Chart(props: ChartProps) {
  const { label, times, series, bars, format = formatCompact } = props
  const box = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot | null>(null)
  const [cursor, setCursor] = useState<number | null>(null)
  const data: uPlot.AlignedData = [[...times], ...series.map(({ values }) => [...values])]

  useLayoutEffect(() => {
    const element = box.current!
    const created = new uPlot(optionsFor(element, props, setCursor), data, element)
    plot.current = created
    const observer = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height: created.height }))
    observer.observe(element)
    return () => {
      observer.disconnect()
      created.destroy()
    }
  }, [isDark.value, series.length, bars, props.spanMs, props.height])
  useLayoutEffect(() => plot.current?.setData(data), [times, series])

  // The legend has the values under the pointer, or else the latest ones.
  const index = cursor ?? (bars ? -1 : times.length - 1)
  return (
    <figure class="chart" aria-label={label}>
      <figcaption>
        {series.map(({ label, values }, position) => (
          <span key={label} class={`legend series-${position + 1}`}>
            {label} <strong>{typeof values[index] === 'number' ? format(values[index]) : ''}</strong>
          </span>
        ))}
        {cursor !== null && <time>{formatTime(times[cursor])}</time>}
      </figcaption>
      <div ref={box} class="chart-plot" />
    </figure>
  )
}

/** A trend that fits in a table cell. */
export function Sparkline({ label, values }: { label: string; values: readonly number[] }) {
  const top = Math.max(1, ...values) * 1.3
  const points = values.map(
    (value, index) => `${(index / Math.max(1, values.length - 1)) * 80},${19 - (value / top) * 18}`,
  )
  return (
    <svg class="sparkline" viewBox="0 0 80 20" role="img" aria-label={label}>
      <polyline points={points.join(' ')} />
    </svg>
  )
}
