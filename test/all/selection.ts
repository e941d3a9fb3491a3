/** Which files a run of `npm run test:all` covers, and which recorded results count for it. */
import type { Suite, TestFile } from './files.ts';
import type { FileResult } from './record.ts';

/** Raise it when a share no longer fits into CI's time. */
export const SHARES = 80;
/** They need QEMU or buildah, and build a Debian system first. */
const OUTSIDE_CI: readonly Suite[] = ['systemd', 'image'];

type Files = readonly TestFile[];

export const totalSeconds = (files: Files): number => files.reduce((sum, { seconds }) => sum + seconds, 0);
export const longestFirst = (files: Files): Files => files.toSorted((a, b) => b.seconds - a.seconds);
export const shareOfCommit = (id: string): number => Number.parseInt(id.slice(0, 8), 16) % SHARES;

const alwaysRuns = ({ suite, tags }: TestFile): boolean => suite === 'fast' || tags.includes('core');

/** Divides the slow files outside the core into shares of about equal duration. */
export function sharesOf(files: Files): readonly Files[] {
  const shares = Array.from({ length: SHARES }, (): TestFile[] => []);
  for (const file of longestFirst(files))
    if (!alwaysRuns(file) && !OUTSIDE_CI.includes(file.suite))
      shares.reduce((a, b) => (totalSeconds(b) < totalSeconds(a) ? b : a)).push(file);
  return shares;
}

export const ciFiles = (files: Files, share: number): Files => [
  ...files.filter(alwaysRuns),
  ...(sharesOf(files)[share] ?? []),
];

/**
 * Stages run in order, and the jobs of a stage run concurrently, longest first. A job is one Vitest process. The Kubernetes
 * files are one job, because they share a cluster.
 */
export function stagesOf(files: Files): readonly (readonly Files[])[] {
  const of = (name: Suite): Files => files.filter(({ suite }) => suite === name);
  const slow = [of('kubernetes'), ...of('real').map((file) => [file])];
  return [[of('fast')], slow, ...OUTSIDE_CI.map((suite) => [of(suite)])].map((jobs) =>
    jobs.filter((job) => job.length > 0).sort((a, b) => totalSeconds(b) - totalSeconds(a)),
  );
}

/** Part K of N takes every Nth file, so that each part gets a share of each slow directory. */
export function partOf<T>(files: readonly T[], part: string): T[] {
  const [index = 0, count = 0] = /^\d+\/\d+$/.test(part) ? part.split('/').map(Number) : [];
  if (index < 1 || index > count) throw new Error(`--part ${part} is not a part; write it like 2/4`);
  return files.filter((_, at) => at % count === index - 1);
}

/** The last result of each file on this code. With `keepPassed`, also a last result on other code if it is a pass. */
export function validResults(
  results: readonly FileResult[],
  code: string,
  keepPassed: boolean,
): Map<string, FileResult> {
  const last = (some: readonly FileResult[]): Map<string, FileResult> =>
    new Map(some.map((result) => [result.file, result]));
  const earlier = keepPassed ? [...last(results).values()].filter(({ failed }) => failed === 0) : [];
  return last([...earlier, ...results.filter((result) => result.code === code)]);
}
