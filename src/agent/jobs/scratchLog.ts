/** Explains the exit of a temporary mongod from the end of its log. */
import { parseJson } from '../../base/attempt.ts';
import { withoutDocuments } from '../../base/redact.ts';
import { causeOfOutput } from '../../model/kinds/restoreCause.ts';
import { textAt, valueAt } from '../../model/schema/paths.ts';
import { MemoryShortage, RecoveryFailure } from './context.ts';

const ERRORS_IN_MESSAGE = 3;
const EARLIER_LINES_IN_MESSAGE = 2;
/** The agent's log gets this many lines before the first error, and this many from it on. */
const LINES_IN_LOG = 15;
/** The attributes that state an error. Any other one can hold a document. */
const ERROR_ATTRIBUTES = ['error', 'error.errmsg', 'message', 'message.msg', 'reason', 'expr'];

interface LogLine {
  readonly isError: boolean;
  readonly text: string;
}

/** mongod has ended by itself, for another reason than a lack of memory or disk space. */
export class MongodExit extends RecoveryFailure {}

/** With `confidential`, only the fixed text and the ids remain, because an error can quote the values of a command. */
function parseLine(line: string, confidential: boolean): LogLine {
  const entry = parseJson(line);
  const severity = textAt(entry, 's') ?? '';
  const message = textAt(entry, 'msg');
  if (message === undefined) {
    // mongod prints some errors as plain text. A line with braces is a part of an entry.
    const isShown = !confidential && !/^\{|\}$/.test(line);
    return { isError: true, text: isShown ? withoutDocuments(line) : '' };
  }
  const attributes = valueAt(entry, ['attr']);
  const showsDetails = !confidential && ['W', 'E', 'F'].includes(severity);
  const details = showsDetails
    ? ERROR_ATTRIBUTES.flatMap((path) => textAt(attributes, ...path.split('.')) ?? [])
    : [];
  const assertionId = valueAt(attributes, ['msgid']);
  const id = typeof assertionId === 'number' ? `assertion ${assertionId}` : `id ${valueAt(entry, ['id'])}`;
  const text = withoutDocuments([message, ...details].join(': '));
  return { isError: ['E', 'F'].includes(severity), text: `${text} (${id})` };
}

/** The lines before the first error, and the errors. The other lines after it are a stack trace or a shutdown. */
function splitLog(log: string, confidential: boolean): Record<'earlier' | 'errors', readonly string[]> {
  const lines = log
    .split('\n')
    .map((line) => parseLine(line, confidential))
    .filter(({ text }) => text !== '');
  const firstError = lines.findIndex(({ isError }) => isError);
  return {
    earlier: (firstError < 0 ? lines : lines.slice(0, firstError)).map(({ text }) => text),
    errors: lines.filter(({ isError }) => isError).map(({ text }) => text),
  };
}

/** For the agent's log. The temporary mongod's own log is deleted with its job. */
export function lastLogLines(log: string, confidential: boolean): readonly string[] {
  const { earlier, errors } = splitLog(log, confidential);
  return [...earlier.slice(-LINES_IN_LOG), ...errors.slice(0, LINES_IN_LOG)];
}

/** The first of these server parameters that mongod has refused at startup, because its build lacks it. */
export function refusedParameter(log: string, names: readonly string[]): string | undefined {
  const refusal = splitLog(log, false).errors.find((text) => text.includes('--setParameter'));
  return names.find((name) => refusal?.includes(`'${name}'`) || refusal?.includes(`"${name}"`));
}

/** `oomKill`: the kernel has killed a process for lack of memory since the start of this one. */
export function exitFailure(
  log: string,
  status: number | string | null,
  confidential: boolean,
  oomKill = false,
): RecoveryFailure {
  if (oomKill && status === 'SIGKILL')
    return new MemoryShortage('the temporary mongod ran out of memory and was killed');
  if (log.includes('No space left on device')) return new RecoveryFailure('member', 'the disk is full');
  const { earlier, errors } = splitLog(log, confidential);
  const firstErrors = errors.slice(0, ERRORS_IN_MESSAGE);
  const assertion = errors.filter((text) => text.startsWith('Fatal assertion')).slice(0, 1);
  const cause = [...new Set([...firstErrors, ...assertion])].join('; ');
  const before = earlier.slice(-EARLIER_LINES_IN_MESSAGE).join('; ');
  return new MongodExit(
    cause === '' ? 'transient' : 'member',
    `mongod exited on the restored files (${status})${cause && `: ${cause}`}${before && `; before that, it logged: ${before}`}`,
    causeOfOutput(cause),
  );
}
