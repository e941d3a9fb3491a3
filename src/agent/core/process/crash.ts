/** What a server's log and output say about its crash. Pure. */
import { Redactor } from '../../../base/redact.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { osErrorIn } from '../../../model/mongodb/limits.ts';
import type { CrashFacts } from '../../../protocol/facts.ts';
import { escapeControls } from '../../../protocol/logEntry.ts';
import { MESSAGE_LENGTH } from '../limits.ts';
import { isError, type LogLine, logLines, sentence, type Tail } from './serverLog.ts';

/** An error that the server survived for this long did not end it. */
const CAUSE_WITHIN: Millis = 30 * SECOND;
const MAX_LINES = 10;
/** Log ids of a stack trace's lines. */
const BACKTRACE: readonly (number | undefined)[] = [31380, 31427, 31430, 31431, 31445];

const timeOf = (line: LogLine | undefined): Millis => Date.parse(line?.t?.$date ?? '');

/** `redact` masks the secrets whose values are known. Documents are left out, because every viewer sees the status. */
export function crashEvidence(
  exit: { readonly code: number | null; readonly signal: string | null },
  { log, output }: Tail,
  redact: (text: string) => string = (text) => text,
): Pick<CrashFacts, 'logLines'> & ReturnType<typeof osErrorIn> {
  const entries = logLines(log);
  const endedAt = timeOf(entries.at(-1));
  const errors = [...entries.filter((line) => !(endedAt - timeOf(line) > CAUSE_WITHIN)), ...logLines(output)]
    .filter((line) => isError(line) && !BACKTRACE.includes(line.id))
    .map((line) => ({ prefix: `${line.t?.$date} ${line.s} ${line.c} `, text: sentence(line) }));
  const plain = output
    .split('\n')
    .filter((text) => /^[^{\s]/.test(text))
    .map((text) => ({ prefix: '', text }));
  const all = [...errors, ...plain];
  // A failing server repeats an error for thousands of files.
  const distinct = [...Map.groupBy(all, ({ text }) => text.replace(/\d+/g, '')).values()].flatMap((same) =>
    same.slice(0, 1),
  );
  const kept = distinct.toSpliced(MAX_LINES / 2, Math.max(0, distinct.length - MAX_LINES));
  const safe = (text: string): string => escapeControls(new Redactor().message(redact(text)));
  const wasEndedFromOutside = exit.signal === 'SIGKILL' || exit.code === 0;
  return {
    logLines: kept.map(({ prefix, text }) =>
      `${prefix}${safe(text)}`.slice(0, MESSAGE_LENGTH).toWellFormed(),
    ),
    ...(!wasEndedFromOutside && osErrorIn(distinct.map(({ text }) => text).join('\n'))),
  };
}
