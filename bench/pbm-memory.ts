/**
 * The peak memory of pbm-agent in a logical backup to S3 and its restore: 600 MB in documents of 100 kB, on a member with
 * 1 GiB and a host that claims 32 CPUs. It needs x86-64 and `go`.
 */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter } from 'node:path';
import { MINUTE } from '../src/base/units.ts';
import { applyS3Storage } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { pbmBuild, pbmEnvironment } from '../test/support/pbm.ts';
import { PBM_SCHEDULES } from '../test/support/pbmSchedules.ts';
import { backUp, ONE_MEMBER, range, restore } from '../test/support/restores.ts';
import { startS3 } from '../test/support/s3.ts';
import { commandOf, Stack } from '../test/support/stack.ts';
import { VERSION } from './build.part.ts';
import { type BenchResult, load, measured, none } from './lib.ts';

export const name = 'pbm-memory';

const CPUS = 32;
const [COLLECTIONS, DOCUMENTS, BATCH, DOCUMENT_BYTES] = [3, 6_000, 100, 100_000];
const TARGET_MIB = 512;
const LOAD_ADDRESS = 0x400000;

/**
 * Go asks the kernel directly, so a copy of pbm-agent is patched. That copy also ignores the CPU affinity with which Belay
 * starts it, so it needs more memory than on a real host.
 */
async function claimCpus(directory: string): Promise<Record<string, string>> {
  cpSync((await pbmBuild()).directory, directory, { recursive: true, dereference: true });
  const path = `${directory}/pbm-agent`;
  const symbols = String(execFileSync('go', ['tool', 'nm', path], { maxBuffer: 2 ** 28 }));
  const address = /(\w+) T runtime\.getCPUCount$/m.exec(symbols)?.[1];
  if (address === undefined || process.arch !== 'x64') throw new Error('cannot patch this pbm-agent');
  const program = readFileSync(path);
  // mov eax, CPUS; ret
  program.set([0xb8, CPUS, 0, 0, 0, 0xc3], Number.parseInt(address, 16) - LOAD_ADDRESS);
  writeFileSync(path, program);
  writeFileSync(`${directory}/cpus.cjs`, `require('node:os').availableParallelism = () => ${CPUS};`);
  return {
    PATH: directory + delimiter + process.env['PATH'],
    NODE_OPTIONS: `--require=${directory}/cpus.cjs`,
  };
}

/** A restore starts another pbm-agent, so each has its own peak. */
async function peakOf(
  stack: Stack,
  directory: string,
  what: string,
  work: Promise<unknown>,
): Promise<BenchResult> {
  const started = Date.now();
  await work;
  const pid = stack.pbmAgents().find((each) => commandOf(each)[0]?.startsWith(directory));
  const peak = Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024;
  const detail = { millis: Date.now() - started, load: load() };
  return measured(`pbm-agent's peak in a ${what}`, peak, 'MiB', { below: TARGET_MIB, detail });
}

export async function* run(): AsyncIterable<BenchResult> {
  const directory = mkdtempSync(`${tmpdir()}/belay-cpus-`);
  const env = { ...(await pbmEnvironment()), ...(await claimCpus(directory)) };
  const [s3, stack] = await Promise.all([startS3(), Stack.start({ env })]);
  try {
    stack.patience = 10 * MINUTE;
    await applyS3Storage(stack, s3, 's3');
    const spec = {
      ...ONE_MEMBER,
      version: VERSION,
      resources: { memory: '1Gi' },
      backup: { storage: 's3', schedules: PBM_SCHEDULES },
    };
    const db = await Database.create(stack, 'big', spec);
    await db.withClient(async (client) => {
      for (const batch of range(DOCUMENTS / BATCH))
        await client
          .db('bulk')
          .collection(`c${batch % COLLECTIONS}`)
          .insertMany(range(BATCH).map(() => ({ data: randomBytes(DOCUMENT_BYTES) })));
    });
    yield await peakOf(stack, directory, 'backup', backUp(db, 'all'));
    yield await peakOf(stack, directory, 'restore', restore(db, 'all', { backup: 'all' }));
    const { objects } = await db.withClient((client) => client.db('bulk').stats());
    yield none('documents lost', DOCUMENTS - objects, {});
  } finally {
    await Promise.all([stack.stop(), s3.close()]);
    rmSync(directory, { recursive: true, force: true });
  }
}
