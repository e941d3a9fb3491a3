/** Which files a run of `npm run test:all` covers, and which recorded results count for it. */
import type { FileResult } from './record.ts';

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
