/** Classifies the errors of the source and the target. */
import { Redactor } from '../base/redact.ts';
import { codeOf } from '../driver/command.ts';

/** CursorNotFound, CappedPositionLost, QueryPlanKilled and CursorKilled: a drop, a rename or an eviction ended a scan. */
export const isCursorLost = (error: unknown): boolean => [43, 136, 175, 237].includes(codeOf(error) ?? 0);

/** Unauthorized, AuthenticationFailed, and the code that Atlas uses for both. */
export const isAccessDenied = (error: unknown): boolean => [13, 18, 8000].includes(codeOf(error) ?? 0);

/** One line without credentials, and without the documents that a server quotes. */
export const messageOf = (error: unknown): string =>
  new Redactor().message(error instanceof Error ? error.message : String(error));
