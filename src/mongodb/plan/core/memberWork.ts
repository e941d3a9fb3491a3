/** A mongod's work whose length depends on its data. No time limit runs while its agent reports such work. */
import { formatBytes, formatDuration } from '../../../base/units.ts';
import type { WorkFacts } from '../../../protocol/facts.ts';
import type { MemberView } from './interpret.ts';

const PHASES: Readonly<Record<WorkFacts['phase'], string>> = {
  starting: 'is starting',
  recovering: 'is recovering',
  syncing: 'is in initial sync',
  stopping: 'is being stopped',
};

/** A process whose starts keep failing makes no progress, however long each start takes. */
export const workOf = ({ member, facts }: MemberView): WorkFacts | undefined =>
  member.failure?.persistent ? undefined : facts?.work;

/** Follows the member's name. */
export const workText = ({ phase, step, cpuMillis, ioBytes }: WorkFacts): string =>
  `${PHASES[phase]}: ${formatBytes(ioBytes)} of I/O and ${formatDuration(cpuMillis)} of CPU so far${step === undefined ? '' : `, at "${step}"`}`;
