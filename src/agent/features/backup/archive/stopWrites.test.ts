import { type Document, type MongoClient, MongoNetworkError, MongoServerError, Timestamp } from 'mongodb';
import { expect, test } from 'vitest';
import { stopWrites, stopWritesAtOnce } from './stopWrites.ts';

const opTime = (i: number) => ({ ts: new Timestamp({ t: 0, i }), t: 1 });

/** Its secondaries cannot be elected, and it loses its majority during the forced stepdown. */
function primaryFailingWith(code: number, failsAt = -1, failure?: Error): MongoClient {
  const status = {
    myState: 1,
    members: [{ state: 2 }],
    optimes: { lastCommittedOpTime: opTime(7), appliedOpTime: opTime(8) },
  };
  const command = async ({ replSetStepDown, force }: Document) => {
    if (failsAt-- === 0) throw failure;
    if (force) status.myState = 2;
    if (replSetStepDown) throw new MongoServerError({ code: force ? code : 262 });
    return status;
  };
  const client = { db: () => ({ command }), connect: async (): Promise<unknown> => client };
  return client as unknown as MongoClient;
}

test.concurrent.for([
  ['PrimarySteppedDown', 189],
  ['NotWritablePrimary', 10107],
  ['ConflictingOperationInProgress', 117],
  ['InterruptedDueToReplStateChange', 11602],
] as const)('the committed writes are uploaded after a stepdown fails with %s', async ([, code]) => {
  const expected = { primary: 'this member', until: { ts: 7n, term: 1n } };
  expect(await stopWrites(primaryFailingWith(code), { asPrimary: 0, asSecondary: 0 })).toEqual(expected);
  expect(await stopWritesAtOnce(primaryFailingWith(code))).toEqual(expected);
});

test.concurrent.for([0, 1, 2, 3, 4, 5, 6, 7])(
  'they are uploaded after any error of command %i',
  async (failsAt) => {
    for (const failure of [new MongoNetworkError('connection closed'), new MongoServerError({ code: 1 })]) {
      const stopped = await stopWrites(primaryFailingWith(189, failsAt, failure), {
        asPrimary: 0,
        asSecondary: 0,
      });
      expect(stopped).toEqual({ primary: 'this member', until: { ts: 7n, term: 1n } });
    }
  },
);
