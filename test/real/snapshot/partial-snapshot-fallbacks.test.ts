// @module-tag restore
/** The fallbacks of a collection restore that do not depend on the series. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { readSpace } from '../../../src/agent/core/host/space.ts';
import type { RecoveryContext } from '../../../src/agent/jobs/context.ts';
import { SPACE_RESERVE, WORKING_SPACE } from '../../../src/agent/jobs/limits.ts';
import { SpaceShortage, withSpace } from '../../../src/agent/jobs/space.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import {
  BIG_BYTES,
  only,
  type PartialSnapshot,
  startPartialSnapshot,
} from '../../support/partialSnapshot.ts';

const WANTED = ['shop.orders', 'shop.prices', 'shop.late'];
let fixture: PartialSnapshot;

beforeAll(async () => {
  fixture = await startPartialSnapshot(MONGODB_7);
});
beforeEach(() => fixture.source.archive(fixture.oplog));
afterAll(() => fixture?.source.stop());

const toOplogFile = [expect.stringMatching(/^fell back to the oplog's file/)];
const toWhole = (reason: string): unknown[] => [
  expect.stringMatching(`^fell back to the whole snapshot.*${reason}`),
];

test("a snapshot without any saved oplog needs the oplog's file, and no other collection", async () => {
  await fixture.source.archive();
  const { collections, fallbacks } = await fixture.recover(WANTED, { source: fixture.target.source });
  expect(fallbacks).toEqual(toOplogFile);
  expect(only(collections, [...WANTED, 'shop.big'])).toEqual(only(fixture.atSnapshot, WANTED));
});

test('a selected collection that mongod has forgotten is not reported as absent', async () => {
  const { wiredTiger } = await fixture.source.client.db('shop').command({ collStats: 'validated' });
  const file = `data/${wiredTiger.uri.replace('statistics:table:', '')}.wt`;
  const { directory, mongod: real } = fixture.source.context();
  const mongod = `${directory}/mongod`;
  writeFileSync(mongod, `#!/bin/sh\ncase "$*" in *--restore*) rm -f ${file};; esac\nexec ${real} "$@"\n`, {
    mode: 0o700,
  });
  const { collections, fallbacks } = await fixture.recover(['shop.validated'], undefined, { mongod });
  expect(fallbacks).toEqual(toWhole('shop.validated is missing after the replay'));
  expect(collections).toEqual(fixture.atTarget);
});

test('a series that is not tested gets the whole snapshot', async () => {
  const { collections, fallbacks } = await fixture.recover(WANTED, undefined, { version: '7.3.0' });
  expect(fallbacks).toEqual(toWhole('7.3.0'));
  expect(collections).toEqual(fixture.atTarget);
});

test('a disk that has room only for the selected files is enough, and is checked again before a fallback', async () => {
  const { directory } = fixture.source.context();
  const fallbacks: string[] = [];
  const downloaded: RecoveryContext['downloaded'] = (download) =>
    fallbacks.push(...(download.fallbacks ?? []));
  // Another member's job claims all other space.
  const left = SPACE_RESERVE + WORKING_SPACE + BIG_BYTES;
  const filesBytes = (readSpace(directory)?.freeBytes ?? 0) - WORKING_SPACE - left;
  await withSpace(directory, { filesBytes, replayBytes: 0 }, async () => {
    expect((await fixture.recover(WANTED)).fallbacks).toEqual([]);
    await expect(fixture.recover(['odd.dangling'], undefined, { downloaded })).rejects.toThrow(SpaceShortage);
    const options = { 'security.enableEncryption': true };
    await expect(fixture.recover(WANTED, undefined, { downloaded, options })).rejects.toThrow(SpaceShortage);
  });
  expect(fallbacks).toEqual([...toWhole('odd.dangling'), ...toWhole('encrypted at rest')]);
});

test.each([
  ['WiredTiger.backup', (path: string) => rmSync(path)],
  [
    // WiredTiger accepts the space, and Belay does not expect it.
    'checkpoint timestamp',
    (path: string) => writeFileSync(path, readFileSync(path, 'utf8').replace('checkpoint_timestamp=', '$& ')),
  ],
])('a snapshot that has no %s is restored whole', async (missing, change) => {
  const { source: origin, atTarget } = fixture;
  await origin.client
    .db('other')
    .collection('marks')
    .insertOne({}, { writeConcern: { w: 'majority' } });
  const source = await origin.takeSnapshot('snapshot-odd', () =>
    change(`${origin.dataPath}/WiredTiger.backup`),
  );
  const { collections, fallbacks } = await fixture.recover(['shop.prices'], { source });
  expect(fallbacks).toEqual(toWhole(`has no ${missing}`));
  expect(only(collections, ['shop.prices'])).toEqual(only(atTarget, ['shop.prices']));
});
