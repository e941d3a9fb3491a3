/** Classifies the errors of the source and the target. */
import { Redactor } from '../base/redact.ts';
import { codeOf } from '../driver/command.ts';

const UNREACHABLE = [6, 7, 89, 133, 202, 317, 384, 9001];
const ELECTION_OR_SHUTDOWN = [91, 134, 189, 358, 10_107, 11_600, 11_602, 13_435, 13_436];
const TIMEOUT_OR_KILL = [24, 50, 64, 79, 262, 276, 11_601];
const BUSY = [46, 112, 117, 215, 462, 12_586, 12_587];
const STALE_ROUTING = [63, 150, 249, 13_388];
const OUT_OF_DISK_SPACE = 14_031;
const TRANSIENT: ReadonlySet<unknown> = new Set([
  ...UNREACHABLE,
  ...ELECTION_OR_SHUTDOWN,
  ...TIMEOUT_OR_KILL,
  ...BUSY,
  ...STALE_ROUTING,
  OUT_OF_DISK_SPACE,
]);

export const isTransientCode = (code: unknown): boolean => TRANSIENT.has(code);

/** CursorNotFound, CappedPositionLost, QueryPlanKilled and CursorKilled: a drop, a rename or an eviction ended a scan. */
export const isCursorLost = (error: unknown): boolean => [43, 136, 175, 237].includes(codeOf(error) ?? 0);

/** Unauthorized, AuthenticationFailed, and the code that Atlas uses for both. */
export const isAccessDenied = (error: unknown): boolean => [13, 18, 8000].includes(codeOf(error) ?? 0);

/** One line without credentials, and without the documents that a server quotes. */
export const messageOf = (error: unknown): string =>
  new Redactor().message(error instanceof Error ? error.message : String(error));
