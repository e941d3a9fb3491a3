/** The demo's main job: it protects a database, makes a mistake while an application writes, and takes that mistake back. */

import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Collection, Db } from 'mongodb';
import type { ApiObject } from '../../../api/objects.ts';
import { belay } from '../../../base/commandLine.ts';
import { permanent } from '../../../base/error.ts';
import { formatDuration, MINUTE, type Millis } from '../../../base/units.ts';
import { describeRow } from '../../../model/display/destructiveWrites.ts';
import { API_VERSION } from '../../../model/schema/meta.ts';
import { hasKind } from '../../core/connection/client.ts';
import type { Context } from '../../core/context.ts';
import { follow } from '../../core/display/progress.ts';
import { search } from '../backups/find.ts';
import { revert } from '../backups/revert.ts';
import { goalTest } from '../resources/wait.ts';

const PRODUCTS = 1_000;
const SALE_PAUSE: Millis = 50;
const STEP_TIMEOUT: Millis = 5 * MINUTE;

interface Product {
  readonly _id: number;
  readonly price: number;
  readonly sold: number;
}

/** Gives the database a recovery window in `directory`, and waits for its first snapshot. */
async function protect(context: Context, database: ApiObject, directory: string): Promise<void> {
  const { client } = context;
  const { namespace, name } = database.metadata;
  const metadata = { namespace, name: 'demo' };
  const stringData = { password: randomBytes(24).toString('base64url') };
  await client.call('POST apply', { body: { apiVersion: 'v1', kind: 'Secret', metadata, stringData } });
  const spec = {
    type: 'Filesystem',
    path: directory,
    encryption: { passwordSecretKeyRef: { name: 'demo' } },
  };
  await client.call('POST apply', {
    body: { apiVersion: API_VERSION, kind: 'BackupStorage', metadata, spec },
  });
  await client.call('PATCH namespaces/{ns}/mongodb/{name}', {
    params: { ns: namespace, name },
    body: { spec: { backup: { storage: 'demo', recoveryWindow: '1d' } } },
  });
  // BackupReady precedes the first upload of the oplog, without which there is nothing to search.
  const reached = (object: ApiObject | null): boolean =>
    goalTest('condition=BackupReady')(object) &&
    object !== null &&
    hasKind(object, 'MongoDB') &&
    (object.status?.backup?.restorable ?? []).some(({ from, to }) => from < to);
  await follow(context, database, { timeoutMillis: STEP_TIMEOUT, reached, goal: `a backup of ${name}` });
}

/** Sells products until `signal` aborts, and returns the number of acknowledged sales. */
async function sell(products: Collection<Product>, signal: AbortSignal): Promise<number> {
  let sales = 0;
  for (; !signal.aborted; await sleep(SALE_PAUSE))
    await products.updateOne({ _id: sales++ % PRODUCTS }, { $inc: { sold: 1 } });
  return sales;
}

async function makeAndRevert(context: Context, name: string, products: Collection<Product>): Promise<void> {
  const { terminal, namespace } = context;
  await products.updateMany({}, { $set: { price: 0 } });
  terminal.err('  ✘ by mistake: db.products.updateMany({}, {$set: {price: 0}})');
  const period = { since: undefined, until: undefined };
  const { items } = await search(context, name, period, {
    collection: undefined,
    all: false,
    limit: undefined,
  });
  const row = items.find(({ sources }) => sources?.includes('plain'));
  if (row === undefined) throw permanent('DemoFailed', 'the search has not found the mistake');
  terminal.err(`  $ ${belay(namespace, 'restore', 'find', name)}`);
  terminal.err(`    ${describeRow(row)}: ${row.count} documents at position ${row.position}`);
  terminal.err(`  $ ${belay(namespace, 'restore', 'revert', name, '--position', row.position)}`);
  const indented = { ...terminal, out: (text: string) => terminal.err(`    ${text}`) };
  const options = { position: row.position, name: 'prices', yes: true, wait: true, timeout: STEP_TIMEOUT };
  await revert({ ...context, terminal: indented }, options, name);
}

export async function showRevert(
  given: Context,
  database: ApiObject,
  db: Db,
  directory: string,
): Promise<void> {
  const [context, started] = [{ ...given, quiet: true }, Date.now()];
  const { terminal } = context;
  const products = db.collection<Product>('products', { writeConcern: { w: 'majority' } });
  await products.insertMany(Array.from({ length: PRODUCTS }, (_, _id) => ({ _id, price: 20, sold: 0 })));
  const closing = new AbortController();
  const selling = sell(products, closing.signal);
  const show = async (): Promise<void> => {
    await protect(context, database, directory);
    terminal.err('  ✔ took an encrypted snapshot; every later write is restorable');
    terminal.err(`  ✔ an application keeps selling ${PRODUCTS} products`);
    await makeAndRevert(context, database.metadata.name, products);
  };
  const reverting = show().finally(() => closing.abort());
  const [sales] = await Promise.all([selling, reverting]);
  const all = await products.find().toArray();
  if (all.some(({ price }) => price !== 20) || all.reduce((sum, { sold }) => sum + sold, 0) !== sales)
    throw permanent('DemoFailed', "the products differ from the application's record");
  terminal.err(
    `  ✔ every price is back, and all ${sales} sales are kept (${formatDuration(Date.now() - started)})\n`,
  );
}
