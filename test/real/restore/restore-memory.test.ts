/** A logical restore in a container whose memory runs out. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { anonymousBytes } from '../../../src/agent/features/backup/pbm/memory.ts';
import { MIB } from '../../../src/base/units.ts';
import { MEMORY_RESERVE } from '../../../src/protocol/recovery.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  backUp,
  contents,
  ONE_MEMBER,
  range,
  restoreDocument,
  startWithDisk,
  untilRestore,
} from '../../support/restores.ts';
import { kill } from '../../support/stack.ts';

const OWN = /^\d+:memory:(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
/** A child of the current cgroup, whose limits therefore still apply. */
const GROUP = `/sys/fs/cgroup/memory${OWN}/belay-pbm-${crypto.randomUUID()}`;

const read = (file: string, name: string): number =>
  Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(readFileSync(`${GROUP}/${file}`, 'utf8'))?.[1]);
const setLimit = (bytes: number): void => writeFileSync(`${GROUP}/memory.limit_in_bytes`, String(bytes));

test.skipIf(process.getuid?.() !== 0 || OWN === undefined)(
  'the agent stops PBM before the kernel does, and the restore says why',
  async () => {
    mkdirSync(GROUP);
    const stack = await startWithDisk([]);
    onTestFinished(async () => {
      await stack.stop();
      await stack.until(() => readFileSync(`${GROUP}/tasks`, 'utf8') === '', 'an empty cgroup');
      rmdirSync(GROUP);
    });
    await stack.startAgent('local', { prefix: ['sh', '-c', 'echo $$ >"$0"/cgroup.procs; exec "$@"', GROUP] });
    const db = await Database.create(stack, 'orders', {
      ...ONE_MEMBER,
      version: MONGODB_7,
      backup: { storage: 'disk', schedules: PBM_SCHEDULES },
    });
    const documents = range(100).map(() => ({ data: Buffer.alloc(MIB) }));
    await db.withClient((client) => client.db('shop').collection('files').insertMany(documents));
    await backUp(db, 'all');
    const [before] = stack.pbmAgents();
    await stack.apply(restoreDocument(db, 'short', { backup: 'all' }));
    const loading = (): number | undefined =>
      stack.pbmAgents().find((pid) => pid !== before && anonymousBytes(pid) > 80 * MIB);
    await stack.until(() => loading() !== undefined, 'PBM loads the data');
    const pid = loading()!;
    kill(pid, 'SIGSTOP');
    let used = 0;
    // The limit is set only once mongod has stored what it was sent.
    await expect
      .poll(
        () => {
          const earlier = used;
          used = read('memory.stat', 'total_rss');
          if (Math.abs(used - earlier) < MIB) setLimit(used + MEMORY_RESERVE - 2 * MIB);
          return existsSync(`/proc/${pid}`);
        },
        { interval: 1_500, timeout: stack.patience },
      )
      .toBe(false);
    setLimit(-1);
    expect((await untilRestore(stack, 'short')).message).toMatch(
      /ran out of memory.*podSpec\.memory.*rolled back/,
    );
    expect(read('memory.oom_control', 'oom_kill')).toBe(0);
    await db.ready();
    expect((await contents(db))['shop.files']).toHaveLength(100);
  },
);
