/** The `belay state` and `belay key` subcommands. They open the store directly. */
import { createReadStream } from 'node:fs';
import { stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { usage } from '../../../base/error.ts';
import { validate } from '../../../model/index.ts';
import { textAt } from '../../../model/schema/paths.ts';
import type { StorageTarget } from '../../../protocol/storage.ts';
import { loadMasterKey } from '../../../security/master-key.ts';
import { masterKeyFile, rotateMasterKeyOf, storeUrlOf } from '../../../server/auth/masterKey.ts';
import { systemClock } from '../../../server/core/clock.ts';
import { declaredFolder } from '../../../server/features/state/folder.ts';
import {
  adoptState,
  backUpState,
  checkState,
  restoreState,
  withTemporaryFile,
} from '../../../server/stateBackup.ts';
import { readSources } from '../../core/input/documents.ts';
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
  options: Options & {
    readonly replace?: boolean;
    readonly check?: boolean;
    readonly filename?: readonly string[];
  },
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
  const folder = options.filename && (await folderIn(options.filename, io));
  const restored = await withTemporaryFile(dataDir, async (download) => {
    const revocations =
      folder &&
      (await (
        await import('../../../server/features/state/files.ts')
      ).downloadBackup(folder, file, masterKey, download));
    const source = folder ? download : file;
    if (options.check) return checkState(source, dataDir, masterKey);
    return restoreState(source, { storeUrl, dataDir, masterKey }, options.replace, revocations);
  });
  if (typeof restored === 'string') return io.out(`this machine can restore the state of ${restored}\n`);
  if (restored.replaced !== null) io.out(`moved the previous store to ${restored.replaced}\n`);
  io.out(`restored the state of ${restored.createdAt}\n`);
  printChanges(restored, dataDir, io);
  io.out(
    `next: start the control plane with the same master key${restored.hasOnlyProjects ? `; ${OPERATOR_RESUMES}` : `, then ${APPLY}`}\n`,
  );
}

async function folderIn(files: readonly string[], io: Io): Promise<StorageTarget> {
  const { documents, problems } = await readSources(files, io.stdin);
  const checked = documents
    .filter(({ value }) => ['BackupStorage', 'Secret'].includes(textAt(value, 'kind') ?? ''))
    .map(({ value }) => validate(value));
  const [problem] = [...problems, ...checked.flatMap((one) => one.problems)];
  if (problem) throw usage(`${files.join(', ')}: ${problem.path} ${problem.message}`);
  return declaredFolder(checked);
}

type Changes = Awaited<ReturnType<typeof adoptState>>;
type Affected = Changes['revoked'][number];

const NOUNS = {
  token: 'token',
  apiKey: 'API key',
  host: 'host',
  user: 'mongodbuser',
  password: 'the password of mongodbuser',
};

const describe = ({ kind, name, description }: Affected): string =>
  `${NOUNS[kind]} ${name}${description === undefined ? '' : ` (${description})`}`;

function printAccess({ revoked, disabled, mayLackRecords }: Changes, dataDir: string, io: Io): void {
  for (const each of revoked) io.out(`${describe(each)} stays revoked\n`);
  for (const each of disabled) io.out(`disabled ${describe(each)}\n`);
  if (mayLackRecords)
    io.out('later revocations may be lost: check the hosts, users and Secrets before you end the pause\n');
  if (disabled.length > 0)
    io.out(
      `to enable the tokens that are still valid, use the token in ${dataDir}/admin.token to run: belay token confirm ID\n`,
    );
}

function printChanges(changes: Changes, dataDir: string, io: Io): void {
  for (const name of changes.paused) io.out(`paused mongodb ${name}\n`);
  for (const name of changes.droppedOperations) io.out(`dropped queued operation ${name}\n`);
  for (const name of changes.abandonedRestores)
    io.out(`dropped restore ${name}, whose outcome is unknown: check the status of its database\n`);
  printAccess(changes, dataDir, io);
}

export async function adopt(
  { data, store, force }: Options & { readonly force?: boolean },
  io: Io,
): Promise<void> {
  const adopted = await adoptState(store ?? storeUrlOf(data), resolve(data), force === true);
  io.out('adopted the store\n');
  printChanges(adopted, resolve(data), io);
  io.out(adopted.hasOnlyProjects ? `${OPERATOR_RESUMES}\n` : `next: ${APPLY}, which ends the pause\n`);
}

/** `belay key rotate`: re-encrypts all secrets in one transaction, and keeps the old key file. */
export async function rotateKey(options: Options, io: Io): Promise<void> {
  const done = await rotateMasterKeyOf({
    dataDir: resolve(options.data),
    ...(options.store === undefined ? {} : { storeUrl: options.store }),
    ...(options.masterKeyFile === undefined ? {} : { keyFile: resolve(options.masterKeyFile) }),
    clock: systemClock,
  });
  io.out(
    `re-encrypted ${done.rows} secrets; the new key is in ${done.keyFile}, the old one in ${done.oldKeyFile}\n`,
  );
  io.out(
    'if several control planes share this store, copy the new key to all of them before starting them\n',
  );
}
