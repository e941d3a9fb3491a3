/** The elements over a chart's curves: the primary, incidents and changes, and the labels of limits. */
import type uPlot from 'uplot';
import { formatList, type Millis } from '../../base/units.ts';
import { utc } from '../ui/format.ts';
import { type ChartData, lastKnown, type PrimaryPeriod } from './charts.ts';
import type { Mark } from './Marks.tsx';

/** In pixels. */
const LABEL_WIDTH = 124;
const LABEL_HEIGHT = 16;
const CHARACTER_WIDTH = 6.5;

const textWidth = ({ length }: string): number => (length + 1) * CHARACTER_WIDTH;

function element(className: string, text = '', title = ''): HTMLElement {
  return Object.assign(document.createElement('div'), { className, textContent: text, title });
}

/** A time outside the chart is at its edge. */
function position(plot: uPlot, time: Millis): number {
  const { min = 0, max = 0 } = plot.scales['x'] ?? {};
  return plot.valToPos(Math.min(max, Math.max(min, time)), 'x');
}

function spanning(
  plot: uPlot,
  { since, until }: Pick<Mark, 'since' | 'until'>,
  band: HTMLElement,
): HTMLElement {
  band.style.left = `${position(plot, since)}px`;
  band.style.width = `${position(plot, until) - position(plot, since)}px`;
  return band;
}

export function primaryBands(plot: uPlot, periods: readonly PrimaryPeriod[]): readonly HTMLElement[] {
  const bands = periods.map((period) => {
    const { names, since, until, color } = period;
    const text = names.length === 1 ? names.join() : 'changed';
    const fits = textWidth(text) < position(plot, until) - position(plot, since);
    const title = `${utc(since)} to ${utc(until)}: primary ${formatList(names)}`;
    const band = element('chart-primary', fits ? text : '', title);
    if (color) band.style.setProperty('--member', color);
    return spanning(plot, period, band);
  });
  return bands.length === 0 ? [] : [element('chart-primary-heading', 'Primary'), ...bands];
}

export const markLines = (plot: uPlot, marks: readonly Mark[]): readonly HTMLElement[] =>
  marks.map((mark) =>
    spanning(plot, mark, element(`chart-${mark.kind}${mark.shaded ? ' chart-shaded' : ''}`)),
  );

/** Marks that are close together share a label, which names an incident if there is one. */
export function markLabels(plot: uPlot, marks: readonly Mark[]): readonly HTMLElement[] {
  const width = position(plot, Number.POSITIVE_INFINITY);
  const groups: { readonly left: number; readonly marks: Mark[] }[] = [];
  for (const mark of marks.toReversed()) {
    const left = Math.min(position(plot, mark.since), width - LABEL_WIDTH);
    const last = groups.at(-1);
    if (last !== undefined && left < last.left + LABEL_WIDTH) last.marks.push(mark);
    else groups.push({ left, marks: [mark] });
  }
  return groups.map(({ left, marks: close }) => {
    const main = close.find(({ kind }) => kind === 'incident') ?? close[0]!;
    const text = close.length === 1 ? main.label : `${main.label}, ${close.length - 1} more`;
    const title = close.map((mark) => `${utc(mark.since)} ${mark.text}`).join('\n');
    const label = element('chart-label', text, title);
    label.dataset['kind'] = main.kind;
    label.style.left = `${left}px`;
    label.style.width = `${LABEL_WIDTH}px`;
    // At the right edge, the label ends at its mark.
    const overhang = position(plot, close[0]!.since) - left;
    if (overhang > LABEL_WIDTH / 2) label.style.textAlign = 'right';
    return label;
  });
}

/** A limit above the axis has its label at the top, with an arrow. Of labels that would overlap, the first is shown. */
export function limitLabels(plot: uPlot, { limits = [], unit }: ChartData): readonly HTMLElement[] {
  const { max = 0 } = plot.scales['y'] ?? {};
  const taken: number[] = [];
  return limits.flatMap((limit) => {
    const value = lastKnown(limit) ?? 0;
    const top = Math.max(0, plot.valToPos(Math.min(value, max), 'y') - LABEL_HEIGHT);
    if (taken.some((other) => Math.abs(other - top) < LABEL_HEIGHT)) return [];
    taken.push(top);
    const text = `${limit.label}: ${unit.format(value)}${value > max ? ' ↑' : ''}`;
    const label = element('chart-limit', text);
    // The label has the latest value, so it begins where the line reaches that value.
    const changed = limit.values.findLastIndex((one) => one !== null && one !== value);
    const lineStart = position(plot, plot.data[0][limit.values.indexOf(value, changed + 1)] ?? 0);
    const lastStart = position(plot, Number.POSITIVE_INFINITY) - textWidth(text);
    label.style.left = `${Math.max(0, Math.min(lineStart, lastStart))}px`;
    label.style.top = `${top}px`;
    return label;
  });
}
