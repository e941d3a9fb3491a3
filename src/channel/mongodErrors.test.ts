import { expect, test } from 'vitest';
import type { ExternalMemberFacts } from '../protocol/external.ts';
import { classifyExit, classifyHeartbeats } from './mongodErrors.ts';

test.each([
  [
    'IncompatibleCollationVersion: Requested collation version 57.1 but the only available one was 74.2',
    true,
  ],
  ['Failed to set up listener', undefined],
])('an exit with "%s" blames a collation: %s', (message, otherCollation) => {
  const exit = {
    kind: 'exited',
    since: 0,
    exitCode: 14,
    signal: null,
    failures: 1,
    nextStartAt: null,
    message,
  } as const;
  expect(classifyExit(exit)).toEqual({ ...exit, otherCollation });
});

test.each([
  ['Error connecting to db1:27017 :: caused by :: Could not find address for db1:27017', 'name'],
  ['SSL peer certificate validation failed', 'security'],
  ['Authentication failed.', 'security'],
  ['Error connecting to db1:27017 :: caused by :: Connection refused', undefined],
  [null, undefined],
])('the heartbeat error "%s" shows the misconfiguration %s', (message, misconfigured) => {
  const member = { database: { kind: 'reachable', peers: [{ message }] } } as unknown as ExternalMemberFacts;
  expect(classifyHeartbeats(member).database).toEqual({
    kind: 'reachable',
    peers: [{ message, misconfigured }],
  });
});
