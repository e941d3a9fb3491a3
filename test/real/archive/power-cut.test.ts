/** Cuts the power of a real file system just after each kind of write has returned. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runRestic } from '../../../src/backup/snapshots/cli.ts';
import { prepareRepository } from '../../../src/backup/snapshots/repository.ts';
import { withStorage } from '../../../src/backup/storage/open.ts';
import { secret } from '../../../src/base/secret.ts';
import type { StorageTarget } from '../../../src/protocol/storage.ts';
import { atomicWriteFile } from '../../../src/security/files.ts';
import { atomicWrite, derivedWrite, makeFolder, readText } from '../../../src/system/files.ts';
import { isolated } from '../../support/namespaces.ts';
import { PowerDisk } from '../../support/powerDisk.ts';
import { installRclone, startRemote, type TestRemote } from '../../support/remoteStorages.ts';
import { resticBuild } from '../../support/restic.ts';

/** The isolated tests have no network. */
const installPrograms = (): Promise<NodeJS.ProcessEnv> =>
  Promise.all([installRclone(), resticBuild()]).then(() => ({}));

isolated(
  'a write that has returned survives a power cut',
  import.meta.filename,
  () => {
    const root = mkdtempSync(join(tmpdir(), 'belay-power-'));
    const { signal } = new AbortController();
    let disk: PowerDisk;
    let sftp: TestRemote;

    beforeAll(async () => {
      await installRclone();
      sftp = await startRemote('SFTP');
      disk = new PowerDisk(join(root, 'disk'));
    });
    afterAll(async () => {
      await sftp?.close();
      disk?.close();
      rmSync(root, { recursive: true, force: true });
    });

    const cutPower = (): void => {
      disk.cut();
      disk.restore();
    };
    const STORAGES: Record<string, (path: string) => StorageTarget> = {
      directory: (path) => ({ type: 'filesystem', path }),
      sftp: (path) => ({ ...sftp.storage(''), prefix: path.slice(1) }) as StorageTarget,
    };

    test('the cut loses a file that was not flushed', () => {
      derivedWrite(join(disk.path, 'derived'), 'text');
      cutPower();
      expect(readText(join(disk.path, 'derived'))).toBeNull();
    });

    test.each<[string, (path: string, text: string) => unknown]>([
      [
        'agent',
        (path, text) => {
          makeFolder(dirname(path));
          atomicWrite(path, text);
        },
      ],
      ['control-plane', (path, text) => atomicWriteFile(path, text, 0o600)],
      ...Object.entries(STORAGES).map(
        ([name, storageAt]): [string, (path: string, text: string) => unknown] => [
          name,
          (path, text) =>
            withStorage(storageAt(dirname(dirname(path))), signal, (files) => files.write('b/file', text)),
        ],
      ),
    ])('a new and a replaced file in new directories: %s', async (name, write) => {
      const path = join(disk.path, name, 'a/b/file');
      for (const text of ['new', 'replaced']) {
        await write(path, text);
        cutPower();
        expect(readFileSync(path, 'utf8')).toBe(text);
      }
    });

    test.each(Object.entries(STORAGES))('a new restic repository: %s', async (name, storageAt) => {
      const restic = {
        build: await resticBuild(),
        storage: storageAt(join(disk.path, `repository-${name}`)),
        password: secret('password'),
        workDirectory: join(root, 'work'),
      };
      await prepareRepository(restic, { readData: false }, { signal });
      cutPower();
      expect(await runRestic(restic, ['check'], { signal })).toMatchObject([{ num_errors: 0 }]);
    });
  },
  installPrograms,
);
