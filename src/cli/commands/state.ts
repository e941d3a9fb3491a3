/** The `belay state` subcommands. They open the store directly. */
import { resolve } from 'node:path';
import { loadMasterKey } from '../../security/master-key.ts';
import { masterKeyFile, storeUrlOf } from '../../server/auth/masterKey.ts';
import { adoptState, backUpState, restoreState } from '../../server/stateBackup.ts';
import type { Io } from '../io.ts';

interface Options {
  readonly data: string;
  readonly store?: string;
  readonly masterKeyFile?: string;
}

export async function backup(file: string, { data, store }: Options, io: Io): Promise<void> {
  await backUpState(store ?? storeUrlOf(data), resolve(file));
  io.out(`wrote ${file}\nthe master key is not included; keep a copy of it in another place\n`);
}

export async function restore(file: string, options: Options, io: Io): Promise<void> {
  const dataDir = resolve(options.data);
  const masterKey = await loadMasterKey({
    file: options.masterKeyFile ?? masterKeyFile(dataDir),
    environment: { ...io.env },
  });
  const restored = await restoreState(file, {
    storeUrl: options.store ?? storeUrlOf(dataDir),
    dataDir,
    masterKey,
  });
  io.out(`restored the state of ${restored.createdAt}\n`);
  for (const name of restored.paused) io.out(`paused mongodb ${name}\n`);
  for (const name of restored.droppedOperations) io.out(`dropped queued operation ${name}\n`);
  io.out(
    'next: start the control plane with the same master key, then plan and apply your current documents\n',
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
  io.out('next: plan and apply your current documents, which ends the pause\n');
}
