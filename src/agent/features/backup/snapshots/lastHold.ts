/** Keeps a member's `LastHold` for its next snapshot. That only guides a choice, so a lost or damaged file does no harm. */
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { attempt } from '../../../../base/attempt.ts';
import type { BackupMember } from '../method.ts';
import { type LastHold, lastHold } from './staging.ts';

type Member = Pick<BackupMember, 'directory'>;

const fileOf = ({ directory }: Member): string => join(directory, 'last-hold.json');

export const readLastHold = (member: Member): LastHold | null =>
  attempt(() => lastHold.parse(JSON.parse(readFileSync(fileOf(member), 'utf8'))), null);

export const saveLastHold = (member: Member, hold: LastHold): Promise<void> =>
  writeFile(fileOf(member), JSON.stringify(hold), { mode: 0o600 }).catch(() => {});
