/** Keeps restic and every temporary mongod within their own directory. */

import { formatList } from '../../base/units.ts';
import { outsideText } from '../../protocol/dataDirectory.ts';
import { partsOf } from '../core/host/dataTree.ts';
import { RecoveryFailure } from './context.ts';

/** Throws if the directory has a link or a mount point. The files behind it may be those of a running member. */
export async function requireOwnFiles(dataPath: string): Promise<void> {
  const [first] = await partsOf(dataPath, 'own');
  if (first === undefined) return;
  throw new RecoveryFailure(
    'member',
    `Belay opens no files outside ${dataPath}, in which ${outsideText(first.part)}; replace that with a copy of its files`,
  );
}

const NAMED_PARTS = 5;

/** For a restore that replaces this data directory. Null if all its files are on the volume. */
export async function outsideWarning(dataPath: string): Promise<string | null> {
  const parts = (await partsOf(dataPath)).flatMap(({ type, part }) => (type === 'other' ? [] : part));
  if (parts.length === 0) return null;
  const unmount = parts.some(({ kind }) => kind === 'mount')
    ? ', and remove the mounts from /etc/fstab, or they hide the restored files after a reboot'
    : '';
  return `the restored files are on the member's volume, although in ${dataPath} ${formatList(parts.slice(0, NAMED_PARTS).map(outsideText))}; delete the replaced files there when no undo needs them${unmount}`;
}
