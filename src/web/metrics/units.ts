/** How the charts show values. */
import { DAY, formatBytes, formatLimit, HOUR, MINUTE, SECOND } from '../../base/units.ts';

export interface Unit {
  readonly format: (value: number) => string;
  /** The allowed distances between an axis's labels, if they are not decimal. */
  readonly steps?: number[];
}

export const formatNumber = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 }).format;

const POWERS_OF_TWO = Array.from({ length: 54 }, (_, i) => 2 ** i);
export const TIME_STEPS = [
  ...[1, 2, 5, 10, 15, 30].map((count) => count * MINUTE),
  ...[1, 2, 4, 6, 12].map((count) => count * HOUR),
  ...[1, 2, 5, 10, 30, 100, 365, 3650].map((count) => count * DAY),
];

export const NUMBER: Unit = { format: formatNumber };
export const COUNT: Unit = {
  format: formatNumber,
  steps: Array.from({ length: 8 }, (_, i) => [1, 2, 5].map((step) => step * 10 ** i)).flat(),
};
export const PERCENT: Unit = { format: (value) => `${formatNumber(value)} %` };
export const MILLISECONDS: Unit = { format: (value) => `${formatNumber(value)} ms` };
export const BYTES: Unit = {
  // The history has only three exact digits.
  format: (value) => formatBytes(Math.round(value)).replace(/^\d{3,}\.\d/, (size) => Number(size).toFixed()),
  steps: POWERS_OF_TWO,
};
export const BYTE_RATE: Unit = { ...BYTES, format: (value) => `${BYTES.format(value)}/s` };
export const SECONDS: Unit = {
  format: (value) => (value < 10 ? `${formatNumber(value)} s` : formatLimit(value * SECOND)),
  steps: [0.5, 1, 2, 5, 10, 15, 30, ...TIME_STEPS.map((step) => step / SECOND)],
};
