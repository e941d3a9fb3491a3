/**
 * Retention in its steady state: 30 snapshots of BELAY_BENCH_MEGABYTES (2048) of documents, of which the newest 14 are kept.
 * A random 1 % of the documents changes between two snapshots, and a client keeps updating during each.
 */
import { randomInt } from 'node:crypto';
import { globSync, statSync } from 'node:fs';
import { runRestic } from '../src/backup/snapshots/cli.ts';
import { secret } from '../src/base/secret.ts';
import { type Bytes, HOUR, MIB, MINUTE } from '../src/base/units.ts';
import { startWithoutPbm, windowPolicy } from '../test/support/archive.ts';
import { Backups } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { resticBuild } from '../test/support/restic.ts';
import { nextBackup } from '../test/support/snapshotRestores.ts';
import { PASSWORD, SNAPSHOT } from '../test/support/snapshots.ts';
import { ONE_MEMBER } from './build.part.ts';
import { type BenchResult, compared, sleep } from './lib.ts';
import { DOCUMENTS, MEGABYTES, MONGOD, note, type Order, Orders } from './snapshot.part.ts';

export const name = 'prune';

const [SNAPSHOTS, KEPT] = [30, 14];

/** Returns a function that measures the repository, and the files that are new since its last call. */
function measurer(path: string): () => { readonly stored: Bytes; readonly added: Bytes } {
  const seen = new Set<string>();
  return () => {
    let [stored, added] = [0, 0];
    for (const file of globSync(`${path}/restic/{data/*,index,snapshots}/*`)) {
      const { size } = statSync(file);
      stored += size;
      if (!seen.has(file)) added += size;
      seen.add(file);
    }
    return { stored, added };
  };
}

async function referencedBytes(path: string, workDirectory: string): Promise<Bytes> {
  const restic = {
    build: await resticBuild(),
    storage: { type: 'filesystem', path },
    password: secret(PASSWORD),
    workDirectory,
  } as const;
  const messages = await runRestic(restic, ['stats', '--mode=raw-data', '--no-lock'], {
    signal: AbortSignal.timeout(HOUR),
  });
  return Number(messages.at(-1)?.['total_size']);
}

export async function run(): Promise<readonly BenchResult[]> {
  const stack = await startWithoutPbm();
  stack.patience = 20 * MINUTE;
  try {
    const database = await Database.create(stack, 'big', {
      ...ONE_MEMBER,
      ...windowPolicy('disk', { archiveInterval: '10s', proof: { enabled: false } }),
      ...MONGOD,
    });
    const backups = new Backups(database);
    const path = (await backups.finished(await nextBackup(database))).destination ?? '';
    const measure = measurer(path);
    const uploads = { snapshots: 0, prunes: 0 };
    let fullest = { stored: 0, referenced: 1 };
    await database.withClient(async (client) => {
      const orders = client.db('shop').collection<Order>('orders');
      const update = (length: number): Promise<unknown> =>
        orders.updateMany(
          { _id: { $in: Array.from({ length }, () => randomInt(DOCUMENTS)) } },
          { $set: { customer: randomInt(100_000) } },
        );
      await new Orders(orders).fillTo(DOCUMENTS);
      for (let number = 0; number < SNAPSHOTS; number++) {
        await update(Math.round(DOCUMENTS / 100));
        const taking = backups.take(`snapshot-${number}`, SNAPSHOT);
        while (!(await Promise.race([taking, sleep(200)]))) await update(1);
        const taken = measure();
        if (number < KEPT) continue;
        await backups.delete(`snapshot-${number - KEPT}`);
        const { stored, added } = measure();
        const referenced = await referencedBytes(path, `${stack.dir}/stats`);
        note(
          `snapshot ${number}: ${JSON.stringify({ taken: taken.added, pruned: added, stored, referenced })}`,
        );
        uploads.snapshots += taken.added;
        uploads.prunes += added;
        if (stored / referenced > fullest.stored / fullest.referenced) fullest = { stored, referenced };
      }
    });
    return [
      compared('prune: uploads', uploads.prunes / MIB, 'MiB', uploads.snapshots / MIB, {
        ratioAtMost: 0.5,
        detail: { against: 'the uploads of the snapshots meanwhile', megabytes: MEGABYTES },
      }),
      compared('prune: stored bytes, at their worst', fullest.stored / MIB, 'MiB', fullest.referenced / MIB, {
        ratioAtMost: 1.3,
        detail: { against: 'the bytes that the snapshots refer to' },
      }),
    ];
  } finally {
    await stack.stop();
  }
}
