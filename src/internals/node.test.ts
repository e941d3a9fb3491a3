/** These fail when an update of Node removes a flag or a field, so that Belay would use more memory or CPU time. */
import { execFileSync } from 'node:child_process';
import { promisify } from 'node:util';
import { zstdCompressSync, zstdDecompress } from 'node:zlib';
import { expect, test } from 'vitest';
import { OUTPUT_FIELDS } from './zlib.ts';

const node = (...args: string[]): string => execFileSync(process.execPath, args, { encoding: 'utf8' });

test('a zlib engine refers to its output through the fields that Belay clears', async () => {
  const result: unknown = await promisify(zstdDecompress)(zstdCompressSync('oplog'), { info: true });
  expect(Object.keys((result as { engine: object }).engine)).toEqual(
    expect.arrayContaining(Object.keys(OUTPUT_FIELDS)),
  );
});

test('V8 knows the flag for the growth of its heap', () => {
  expect(node('--v8-options')).toContain('--heap-growing-percent ');
});

test('discarded buffers are collected without --expose-gc, and the limit on heap growth returns afterwards', () => {
  const script = `
    import { syncBuiltinESMExports } from 'node:module';
    import v8 from 'node:v8';
    const [flags, set] = [[], v8.setFlagsFromString];
    v8.setFlagsFromString = (flag) => flags.push(flag) && set(flag);
    syncBuiltinESMExports();
    const { discardedBuffers, limitHeapGrowth } = await import('${import.meta.dirname}/v8.ts');
    let expire;
    globalThis.setTimeout = (call) => ({ unref: () => void (expire = call) });
    limitHeapGrowth();
    const profiler = new v8.GCProfiler();
    profiler.start();
    discardedBuffers(2 ** 30);
    const collections = profiler.stop().statistics.length;
    expire();
    console.log(JSON.stringify({ collections, flags: flags.filter((flag) => flag.includes('heap')) }));`;
  const { collections, flags } = JSON.parse(node('--input-type=module', '--eval', script));
  expect(collections).toBeGreaterThan(0);
  expect(flags).toEqual([30, 100, 30].map((percent) => `--heap-growing-percent=${percent}`));
});
