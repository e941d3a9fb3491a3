import { expect, test } from 'vitest';
import { MemoryShortage } from './context.ts';
import { exitFailure, lastLogLines, refusedParameter } from './scratchLog.ts';

test('a crash while samples run is described without their values', () => {
  const log = [
    'terminate() called: secret',
    JSON.stringify({
      s: 'F',
      id: 23079,
      msg: 'Invariant failure',
      attr: { error: { errmsg: 'bad value: secret' } },
    }),
  ].join('\n');
  expect(exitFailure(log, 'SIGABRT', false).message).toContain('Invariant failure: bad value: secret');
  expect(exitFailure(log, 'SIGABRT', true).message).toBe(
    'mongod exited on the restored files (SIGABRT): Invariant failure (id 23079)',
  );
});

test.each([
  ['SIGKILL', true, true],
  ['SIGKILL', false, false],
  ['SIGABRT', true, false],
])('an exit by %s, with an OOM kill %s, is a lack of memory: %s', (status, oomKill, expected) => {
  expect(exitFailure('', status, false, oomKill) instanceof MemoryShortage).toBe(expected);
});

const logOf = (...entries: readonly object[]): string =>
  entries.map((entry) => JSON.stringify(entry)).join('\n');

test('an exit is described by its errors, its assertion and the lines before them, without documents', () => {
  const log = `of a secret"}}\n${logOf(
    { s: 'I', id: 22315, msg: 'Opening WiredTiger', attr: { message: 'secret' } },
    ...[1, 2, 3].map((id) => ({
      s: 'F',
      id,
      msg: 'Terminating.',
      attr: { reason: 'bad key: { a: "secret" }' },
    })),
    { s: 'F', id: 23091, msg: 'Fatal assertion', attr: { msgid: 28595 } },
    { s: 'I', id: 31445, msg: 'Frame' },
  )}`;
  const errors = [
    ...[1, 2, 3].map((id) => `Terminating.: bad key: (document omitted) (id ${id})`),
    'Fatal assertion (assertion 28595)',
  ];
  expect(exitFailure(log, 14, false).message).toBe(
    `mongod exited on the restored files (14): ${errors.join('; ')}; before that, it logged: Opening WiredTiger (id 22315)`,
  );
  expect(lastLogLines(log, false)).toEqual(['Opening WiredTiger (id 22315)', ...errors]);
});

test.each([
  ["Unknown --setParameter 'skipAll'", 'skipAll'],
  ['Illegal --setParameter parameter: "skip"', 'skip'],
  ["Unknown --setParameter 'another'", undefined],
  ['Bad value for parameter "skip": Did not consume whole string.', undefined],
])('after "%s", the parameter that the build lacks is %s', (errmsg, expected) => {
  const entry = logOf({
    s: 'F',
    id: 20574,
    msg: 'Error during global initialization',
    attr: { error: { errmsg } },
  });
  for (const log of [entry, errmsg]) expect(refusedParameter(log, ['skip', 'skipAll'])).toBe(expected);
});
