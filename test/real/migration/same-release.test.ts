// @builds 8.0 8.3
/** A migration within one release, under a writer. */
import { expect, onTestFinished, test } from 'vitest';
import { differencesFrom } from '../../support/migration/equality.ts';
import { MigratedDatabase } from '../../support/migration/migrated.ts';
import { expectWritesRefused, OrderWriter, ordersOf } from '../../support/migration/orders.ts';
import { Source, WRITER } from '../../support/migration/source.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

test('the copy refuses writes and ends equal, and a write after the cutover is reported and not copied', async () => {
  const [stack, source] = await Promise.all([Stack.start(), Source.start({ version: MONGODB })]);
  onTestFinished(async () => void (await Promise.all([stack.stop(), source.stop()])));
  const [root, application] = await Promise.all([source.connect(), source.connect(WRITER)]);
  const writer = new OrderWriter(application);
  const db = await MigratedDatabase.start(stack, 'shop', source);
  try {
    await db.caughtUp();
    await stack.untilPhase('shop-app', 'Ready', 'default', 'mongodbusers');
    await db.withClient(expectWritesRefused);
  } finally {
    await writer.stop();
  }
  await db.cutOver();
  expect(await differencesFrom(root, db)).toEqual([]);

  await ordersOf(application).insertOne({ _id: -2 });
  const { migration } = await db.untilStatus(
    'reports the write',
    (status) => status.migration?.lateWrites?.count,
  );
  expect(migration?.lateWrites).toMatchObject({
    count: 1,
    samples: [{ namespace: 'shop.orders', id: '-2' }],
  });
  expect(await differencesFrom(root, db)).toEqual([expect.stringMatching(/^shop\.orders documents: /)]);
});
