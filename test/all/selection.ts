/** Which files a run of `npm run test:all` covers, and which recorded results count for it. */
import { costOf } from './costs.ts';
import type { Suite, TestFile } from './files.ts';
import type { FileResult } from './record.ts';

/** As few as keep a run of CI under 40 minutes on two cores; a test checks that against the costs. */
export const SHARES = 180;
/** They need QEMU or buildah, and build a Debian system first. */
const OUTSIDE_CI: readonly Suite[] = ['systemd', 'image'];

type Files = readonly TestFile[];

export const cpuSecondsOf = (files: Files): number =>
  files.reduce((sum, file) => sum + costOf(file).cpuSeconds, 0);

const alwaysRuns = ({ suite, tags }: TestFile): boolean => suite === 'fast' || tags.includes('core');
const rotates = (file: TestFile): boolean =>
  !alwaysRuns(file) && !OUTSIDE_CI.includes(file.suite) && !file.tags.includes('nightly');

/** Divides the slow files outside the core into shares of about equal CPU time. */
export function sharesOf(files: Files): readonly Files[] {
  const shares = Array.from({ length: SHARES }, () => ({ files: [] as TestFile[], cpuSeconds: 0 }));
  for (const file of files.filter(rotates).sort((a, b) => costOf(b).cpuSeconds - costOf(a).cpuSeconds)) {
    const cheapest = shares.reduce((a, b) => (b.cpuSeconds < a.cpuSeconds ? b : a));
    cheapest.files.push(file);
    cheapest.cpuSeconds += costOf(file).cpuSeconds;
  }
  return shares.map((share) => share.files);
}

/** The first share is 1. */
export const ciFiles = (files: Files, share: number): Files => [
  ...files.filter(alwaysRuns),
  ...(sharesOf(files)[share - 1] ?? []),
];

/** Part K of N takes every Nth file, so that each part gets a share of each slow directory. */
export function partOf<T>(files: readonly T[], part: string): T[] {
  const [index = 0, count = 0] = /^\d+\/\d+$/.test(part) ? part.split('/').map(Number) : [];
  if (index < 1 || index > count) throw new Error(`--part ${part} is not a part; write it like 2/4`);
  return files.filter((_, at) => at % count === index - 1);
}

/** The last result of each file on this code. With `keepPassed`, also a last result on other code if it is a pass. */
export function validResults(
  results: readonly FileResult[],
  isCurrent: (result: FileResult) => boolean,
  keepPassed: boolean,
): Map<string, FileResult> {
  const last = (some: readonly FileResult[]): Map<string, FileResult> =>
    new Map(some.map((result) => [result.file, result]));
  const earlier = keepPassed ? [...last(results).values()].filter(({ failed }) => failed === 0) : [];
  return last([...earlier, ...results.filter(isCurrent)]);
}
