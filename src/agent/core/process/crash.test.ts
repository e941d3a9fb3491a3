import { expect, test } from 'vitest';
import { crashEvidence } from './crash.ts';

const ABORT = { code: null, signal: 'SIGABRT' };
const entry = (second: number, s: string, msg: string, attr: object = {}): string =>
  JSON.stringify({ t: { $date: new Date(second * 1000).toISOString() }, s, c: 'WT', id: 1, msg, attr });
const tail = (...lines: readonly string[]) => ({ log: lines.join('\n'), output: '' });
const noFiles = (second: number, file: number): string =>
  entry(second, 'E', 'WiredTiger error message', {
    error: 24,
    message: `index-${file}.wt: Too many open files`,
  });

test('a repeated error is kept once, and names the limit', () => {
  const errors = Array.from({ length: 500 }, (_, file) => noFiles(1, file));
  expect(crashEvidence(ABORT, tail(...errors, entry(2, 'F', 'Fatal assertion')))).toEqual({
    logLines: [
      '1970-01-01T00:00:01.000Z E WT WiredTiger error message: index-0.wt: Too many open files',
      '1970-01-01T00:00:02.000Z F WT Fatal assertion',
    ],
    osError: { code: 'EMFILE', message: 'Too many open files' },
    limit: 'OpenFiles',
  });
});

test('an old error, a query and a kill from outside blame no limit', () => {
  const query = entry(90, 'I', 'Slow query', { error: 'Too many open files' });
  expect(crashEvidence(ABORT, tail(noFiles(1, 1), query))).toEqual({ logLines: [] });
  expect(crashEvidence({ code: null, signal: 'SIGKILL' }, tail(noFiles(1, 1)))).not.toHaveProperty('limit');
  const locked = entry(1, 'E', 'Unable to lock the lock file', { error: 'Resource temporarily unavailable' });
  expect(crashEvidence(ABORT, tail(locked))).not.toHaveProperty('limit');
});

test('the lines are bounded, and hold no secret, document or control character', () => {
  const errors = [
    { error: { errmsg: 'E11000 dup key: { card: "canary" }' }, oplogEntry: { o: 'canary' } },
    { error: 'cannot use the key canary\u001b[2J' },
    { error: 'mongodb://user:canary2@host' },
    ...[...'abcdefghijklmnop'].map((letter) => ({ error: letter.repeat(5_000) })),
  ].map((attr) => entry(1, 'F', 'Failed', attr));
  const { logLines } = crashEvidence(ABORT, tail(...errors), (text) => text.replace('key canary', 'key ***'));
  expect(logLines).toHaveLength(10);
  expect(logLines.at(-1)).toContain('ppp');
  expect(logLines.join('').length).toBeLessThanOrEqual(4_000);
  expect(logLines.join('')).not.toMatch(/canary|\p{Cc}/u);
});
