/** Scripts rely on these exit codes. 130 is the shell's convention for Ctrl-C. */
export const EXIT = {
  done: 0,
  failed: 1,
  usage: 2,
  timedOut: 3,
  refused: 4,
  changes: 10,
  interrupted: 130,
} as const;

/** Ends a subcommand with an exit code and no further output. */
export class Exit extends Error {
  readonly code: number;
  constructor(code: number) {
    super(`exit ${code}`);
    this.code = code;
  }
}

/** Ends a plan that has nothing to do. */
export const noChanges = (): Exit => new Exit(EXIT.done);

/** The error codes of failed validation, safety and permission checks. */
const REFUSALS: ReadonlySet<string> = new Set([
  'Invalid',
  'Forbidden',
  'Unauthorized',
  'AlreadyExists',
  'BeingDeleted',
  'Conflict',
  'PreconditionFailed',
  'UnsupportedFeature',
  'Refused',
  'OriginalRunning',
  'MaintenanceDisabled',
  'TokenExpired',
  'TokenDisabled',
  'TokenUsed',
  'TokenUnknown',
  'TokenForOtherHost',
  'MasterKeyWrong',
]);

export function exitCodeFor(code: string): number {
  if (code === 'Usage') return EXIT.usage;
  if (code === 'WaitTimedOut') return EXIT.timedOut;
  return REFUSALS.has(code) ? EXIT.refused : EXIT.failed;
}
