// @builds 7.0 8.0 8.3
// @module-tag restore
/** Recovering some collections from their own files, on each series for which Belay selects files. */
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { MIB } from '../../../src/base/units.ts';
import { MONGODB, MONGODB_7 } from '../../support/mongodb.ts';
import {
  BIG_BYTES,
  only,
  type PartialSnapshot,
  startPartialSnapshot,
  TENANT,
} from '../../support/partialSnapshot.ts';

const CHANGED =
  'orders audited capped clustered validated series prices recreated converted reused renamed arrived ordersOut'
    .split(' ')
    .map((name) => `shop.${name}`);

/** For behavior that does not depend on the build. */
const testOnce = test.runIf(MONGODB === MONGODB_7);

let fixture: PartialSnapshot;

beforeAll(async () => {
  fixture = await startPartialSnapshot(MONGODB);
});
beforeEach(() => fixture.source.archive(fixture.oplog));
afterAll(() => fixture?.source.stop());

test('collections are selected by their names at the target, and equal the source', async () => {
  const wanted = [...CHANGED, 'shop.staging', 'shop.misspelled', 'odd.x'];
  const { collections, namesInShop, bytes, fallbacks } = await fixture.recover(wanted);
  expect(fallbacks).toEqual([]);
  expect(Object.keys(only(collections, wanted)).sort()).toEqual(CHANGED.toSorted());
  expect(only(collections, wanted)).toEqual(only(fixture.atTarget, wanted));
  expect(bytes).toBeLessThan(BIG_BYTES / 4);
  expect(only(collections, ['shop.big', 'shop.side', 'shop.sideOut'])).toEqual({});
  const listed = namesInShop.filter((name) => !name.startsWith('system.')).map((name) => `shop.${name}`);
  expect(listed.sort()).toEqual(Object.keys(only(fixture.atTarget, ['shop.*'])).sort());
});

test("databases and a view on a view are recovered from PBM's chunks, with little memory", async () => {
  const { source, target, oplog, atTarget } = fixture;
  await source.archive();
  await source.saveChunk(oplog);
  const wanted = [`${TENANT}.*`, 'Again.*', 'shop.first'];
  const withChunks = { ...target, source: { ...target.source, continuous: false } };
  const { collections, bytes, fallbacks } = await fixture.recover(wanted, withChunks, {
    memory: () => 100 * MIB,
  });
  expect(fallbacks).toEqual([]);
  expect(only(collections, wanted)).toEqual(only(atTarget, wanted));
  expect(collections).toHaveProperty([`${TENANT}.onDropped`]);
  expect(bytes).toBeLessThan(BIG_BYTES / 4);
});

testOnce("an archive that begins after the checkpoint leads to the oplog's file", async () => {
  const { source, oplog, checkpoint, atTarget } = fixture;
  await source.archive(oplog.filter((entry) => entry.uint64('ts') > checkpoint));
  const { collections, fallbacks } = await fixture.recover(CHANGED);
  expect(fallbacks).toEqual([expect.stringMatching(/^fell back to the oplog's file.*saved oplog lacks/)]);
  expect(only(collections, [...CHANGED, 'shop.big', 'shop.sideOut'])).toEqual(only(atTarget, CHANGED));
});

testOnce('a view on a collection that does not exist leads to the whole snapshot', async () => {
  const { collections, bytes, fallbacks } = await fixture.recover(['odd.dangling']);
  expect(fallbacks).toEqual([
    expect.stringMatching(/^fell back to the whole snapshot.*odd.dangling reads odd.absent/),
  ]);
  expect(collections).toEqual(fixture.atTarget);
  expect(bytes).toBeGreaterThan(2 * BIG_BYTES);
});

testOnce.each([
  ['a truncated catalog entry', 'set -- "$@" --setParameter maxLogSizeKB=10', 'truncated'],
  ['a start without an index file', 'rm -f data/shop/index/*', 'mongod exited'],
])('%s leads to the whole snapshot', async (_, command, reason) => {
  const { source, atTarget } = fixture;
  const { directory, mongod: real } = source.context();
  const mongod = `${directory}/mongod`;
  writeFileSync(mongod, `#!/bin/sh\ncase "$*" in *--restore*) ${command};; esac\nexec ${real} "$@"\n`, {
    mode: 0o700,
  });
  const { collections, fallbacks } = await fixture.recover(['shop.orders'], undefined, { mongod });
  expect(fallbacks).toEqual([expect.stringMatching(`^fell back to the whole snapshot.*${reason}`)]);
  expect(only(collections, ['shop.*'])).toEqual(only(atTarget, ['shop.*']));
});
