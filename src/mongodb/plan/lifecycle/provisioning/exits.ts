/** Classifies the exit of a member's process. */
import type { MemberFacts, ProcessFacts } from '../../../../protocol/facts.ts';

/** The server's exit code for a port that it cannot open. */
export const EXIT_PORT = 48;

const STARTS_BEFORE_BLOCKED = 3;

export const keepsFailing = ({ failures, nextStartAt }: Extract<ProcessFacts, { kind: 'exited' }>): boolean =>
  failures >= STARTS_BEFORE_BLOCKED || nextStartAt === null;

export const isDiskFull = ({ process, volume }: MemberFacts): boolean =>
  (process.kind === 'exited' && process.diskFull === true) ||
  (volume?.freeBytes === 0 && volume.totalBytes > 0);
