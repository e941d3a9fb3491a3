/** Which files a run of `npm run test:all` covers, and which recorded results count for it. */
import { hash } from 'node:crypto';
import type { Suite, TestFile } from './files.ts';
import type { FileResult } from './record.ts';

/** Raise it when the shares take more than about half of `ROTATION_SECONDS`. */
export const SHARES = 160;
/** The time for a commit's share and its preferred files together, by the recorded durations. */
export const ROTATION_SECONDS = 660;
/** They need QEMU or buildah, and build a Debian system first. */
const OUTSIDE_CI: readonly Suite[] = ['systemd', 'image'];

type Files = readonly TestFile[];

export const totalSeconds = (files: Files): number => files.reduce((sum, { seconds }) => sum + seconds, 0);
export const longestFirst = (files: Files): Files => files.toSorted((a, b) => b.seconds - a.seconds);
export const shareOfCommit = (id: string): number => Number.parseInt(id.slice(0, 8), 16) % SHARES;

const alwaysRuns = ({ suite, tags }: TestFile): boolean => suite === 'fast' || tags.includes('core');
const rotates = (file: TestFile): boolean => !alwaysRuns(file) && !OUTSIDE_CI.includes(file.suite);

/** Divides the slow files outside the core into shares of about equal duration. */
export function sharesOf(files: Files): readonly Files[] {
  const shares = Array.from({ length: SHARES }, (): TestFile[] => []);
  for (const file of longestFirst(files.filter(rotates)))
    shares.reduce((a, b) => (totalSeconds(b) < totalSeconds(a) ? b : a)).push(file);
  return shares;
}

/** Orders the files differently for each commit. */
function shuffled(files: Files, commit: string): Files {
  const keys = new Map(files.map((file) => [file, hash('sha1', `${commit} ${file.path}`)]));
  return files.toSorted((a, b) => (keys.get(a)! < keys.get(b)! ? -1 : 1));
}

/**
 * The commit's share always runs, so that every file has its turn. The rest of `ROTATION_SECONDS` goes to one file of
 * each changed area in turn, and then to any files that still fit.
 */
function rotationOf(files: Files, commit: string, areas: readonly string[]): Files {
  const chosen = [...(sharesOf(files)[shareOfCommit(commit)] ?? [])];
  const candidates = shuffled(files.filter(rotates), commit);
  const addFileOf = (area: string): boolean => {
    const remaining = ROTATION_SECONDS - totalSeconds(chosen);
    const file = candidates.find(
      (each) => each.tags.includes(area) && each.seconds <= remaining && !chosen.includes(each),
    );
    if (file) chosen.push(file);
    return file !== undefined;
  };
  const fillWith = (tags: readonly string[]): void => {
    let open = tags;
    while (open.length > 0) open = open.filter(addFileOf);
  };
  fillWith(areas);
  fillWith(['real']);
  return chosen;
}

/** `areas` are those that recent commits changed, the most important first. */
export const ciFiles = (files: Files, commit: string, areas: readonly string[]): Files => [
  ...files.filter(alwaysRuns),
  ...rotationOf(files, commit, areas),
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
