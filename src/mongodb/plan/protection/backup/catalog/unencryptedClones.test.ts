import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { remedyCommand } from '../../../../../model/remedies/remedy.ts';
import { unencryptedCloneProblems } from './unencryptedClones.ts';

function problemsOf(type: string, isEncrypted: boolean, allows: boolean) {
  const db = new BackupFixture();
  if (allows) db.storage = { allowsUnencryptedClones: true };
  const input = db.scene();
  const status = {
    state: 'Succeeded',
    source: { replicaSets: [{ name: 'orders', role: 'replicaSet' }] },
    settings: { replicaSets: [{ name: 'orders', options: { 'security.enableEncryption': isEncrypted } }] },
  };
  const backup = { ...input.observed.backup, backups: [{ uid: 'b', name: 'b', spec: { type }, status }] };
  return unencryptedCloneProblems({ ...input, observed: { ...input.observed, backup } } as never);
}

test('a storage that allows unencrypted clones of a logical backup is reported with its command', () => {
  const [remedy] = problemsOf('logical', true, true)[0]?.remedies ?? [];
  expect(remedyCommand(remedy!, { namespace: 'default', name: 'orders' } as never)).toMatch(
    /^belay patch backupstorage \S+ -p '\{"spec":\{"requireEncryptedClones":true\}\}'/,
  );
  const safe = [
    ['snapshot', true, true],
    ['logical', false, true],
    ['logical', true, false],
  ] as const;
  for (const [type, isEncrypted, allows] of safe) expect(problemsOf(type, isEncrypted, allows)).toEqual([]);
});
