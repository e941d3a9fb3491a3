/** The `belay state` subcommands. They open the store directly. */
import { createReadStream } from 'node:fs';
import { stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { usage } from '../../../base/error.ts';
import { loadMasterKey } from '../../../security/master-key.ts';
import { masterKeyFile, storeUrlOf } from '../../../server/auth/masterKey.ts';
import { adoptState, backUpState, restoreState, withTemporaryFile } from '../../../server/stateBackup.ts';
import type { Io } from '../../core/io.ts';

const APPLY = 'plan and apply your current documents';
const OPERATOR_RESUMES = 'the Kubernetes operator ends the pause within a minute';

interface Options {
  readonly data: string;
  readonly store?: string;
  readonly masterKeyFile?: string;
}

export async function backup(file: string, { data, store }: Options, io: Io): Promise<void> {
  const storeUrl = store ?? storeUrlOf(data);
  if (file === '-') return backUpToOutput(storeUrl, io);
  await backUpState(storeUrl, resolve(file));
  io.out(`wrote ${file}\nthe master key is not included; keep a copy of it in another place\n`);
}

async function backUpToOutput(storeUrl: string, io: Io): Promise<void> {
  if (io.outIsTty)
    throw usage(
      'a state backup cannot be written to a terminal',
      'redirect the output to a file, and run kubectl exec without -t',
    );
  await withTemporaryFile(tmpdir(), async (file) => {
    await backUpState(storeUrl, file);
    await pipeline(createReadStream(file), process.stdout, { end: false });
  });
}

export async function restore(
  file: string,
  options: Options & { readonly replace?: boolean },
  io: Io,
): Promise<void> {
  const dataDir = resolve(options.data);
  if (file === '-')
    return withTemporaryFile(dataDir, async (input) => {
      await writeFile(input, io.stdin());
      if ((await stat(input)).size === 0)
        throw usage(
          'standard input is empty',
          'redirect the backup file to it, and run kubectl exec with -i',
        );
      await restore(input, options, io);
    });
  const masterKey = await loadMasterKey({
    file: options.masterKeyFile ?? masterKeyFile(dataDir),
    environment: { ...io.env },
  });
  const storeUrl = options.store ?? storeUrlOf(dataDir);
  const restored = await restoreState(file, { storeUrl, dataDir, masterKey }, options.replace);
  if (restored.replaced !== null) io.out(`moved the previous store to ${restored.replaced}\n`);
  io.out(`restored the state of ${restored.createdAt}\n`);
  for (const name of restored.paused) io.out(`paused mongodb ${name}\n`);
  for (const name of restored.droppedOperations) io.out(`dropped queued operation ${name}\n`);
  io.out(
    `next: start the control plane with the same master key${restored.hasOnlyProjects ? `; ${OPERATOR_RESUMES}` : `, then ${APPLY}`}\n`,
  );
}

export async function adopt(
  { data, store, force }: Options & { readonly force?: boolean },
  io: Io,
): Promise<void> {
  const adopted = await adoptState(store ?? storeUrlOf(data), force === true);
  io.out('adopted the store\n');
  for (const name of adopted.paused) io.out(`paused mongodb ${name}\n`);
  for (const name of adopted.droppedOperations) io.out(`dropped queued operation ${name}\n`);
  for (const name of adopted.abandonedRestores)
    io.out(`dropped restore ${name}, whose outcome is unknown: check the data\n`);
  io.out(adopted.hasOnlyProjects ? `${OPERATOR_RESUMES}\n` : `next: ${APPLY}, which ends the pause\n`);
}
