import { appendFileSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MIB } from '../../../base/units.ts';
import { safeLogLine } from './logLine.ts';
import { readLog } from './logReader.ts';

function follower(): { log: string; drain: () => string[] } {
  const folder = mkdtempSync(join(tmpdir(), 'belay-log-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const log = join(folder, 'mongod.log');
  let { cursor } = readLog(log, 0, null);
  const drain = (): string[] => {
    const page = readLog(log, 1, cursor);
    cursor = page.cursor;
    return [...(page.gap ? ['GAP'] : []), ...page.lines, ...(page.more ? drain() : [])];
  };
  return { log, drain };
}

test('a follower gets each whole line once, across rotations', () => {
  const { log, drain } = follower();
  expect(drain()).toEqual([]);
  writeFileSync(log, 'one\ntw');
  expect(drain()).toEqual(['one']);
  renameSync(log, `${log}.1`);
  writeFileSync(log, '');
  expect(drain()).toEqual([]);
  appendFileSync(`${log}.1`, 'ö\n');
  appendFileSync(log, 'three\n');
  renameSync(`${log}.1`, `${log}.2`);
  renameSync(log, `${log}.1`);
  writeFileSync(log, 'four\n');
  expect(drain()).toEqual(['twö', 'three', 'four']);
  expect(readLog(log, 3, null).lines).toEqual(['twö', 'three', 'four']);
  expect(readLog(log, 0, null).lines).toEqual([]);
  writeFileSync(log, 'five\nsix\n');
  expect(drain()).toEqual(['GAP', 'six']);
});

test('pages are bounded, and an oversized line is skipped', () => {
  const { log, drain } = follower();
  const many = Array.from({ length: 2500 }, (_, n) => `line ${n}`);
  writeFileSync(log, [...many, 'x'.repeat(3 * MIB), 'last', ''].join('\n'));
  expect(readLog(log, 0, '0-0').lines).toHaveLength(1000);
  expect(drain()).toEqual([...many, '(omitted a line of over 1 MiB)', 'last']);
  expect(readLog(log, 10, null).lines).toEqual(['last']);
});

test('a cursor inside a line does not return the rest of that line', () => {
  const { log } = follower();
  writeFileSync(log, 'password=CANARY\nnext\n');
  expect(readLog(log, 0, readLog(log, 0, null).cursor.replace(/\d+$/, '9')).lines).toEqual(['next']);
});

const shown = (attr: unknown): string =>
  safeLogLine(JSON.stringify({ msg: 'Slow query', attr }), (text) => text.replaceAll('known-CANARY', '***'));

test.each([
  { s3: { credentials: { note: '\u2028', key: 'CANARY' } } },
  { $set: { 'storage.s3.credentials.secret-access-key': 'CANARY' } },
  { $truncated: '{ credentials: { access-key-id: "CANARY", secret-access-key: "CANARY" } }' },
  { 'SCRAM-SHA-256': { salt: 'CANARY', storedKey: 'CANARY' } },
  { purpose: 'HMAC', key: 'CANARY' },
  { saslContinue: 1, payload: 'CANARY' },
  { uri: 'mongodb://app:CANARY@db/' },
  { comment: 'known-CANARY' },
])('A2.6 %j is redacted and remains JSON', (attr) => {
  expect(shown(attr)).not.toContain('CANARY');
  expect(JSON.parse(shown(attr))).toEqual({
    msg: 'Slow query',
    attr: { redacted: expect.stringContaining('***') },
  });
});

test('control characters are escaped, other text is kept, and long entries are truncated', () => {
  const attr = { name: '<b>é\u009b2J\u202e' };
  expect(shown(attr)).toContain('<b>é\\u009b2J\\u202e');
  expect(JSON.parse(shown(attr)).attr).toEqual(attr);
  expect(safeLogLine('\u001b[2J\r', String)).toBe('\\u001b[2J\\u000d');
  expect(JSON.parse(shown({ text: 'x'.repeat(MIB) })).attr.truncated.length).toBeLessThan(32_768);
});
