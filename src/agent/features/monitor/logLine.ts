/** Makes a line of a server's log safe to send and display. */

import { Redactor } from '../../../base/redact.ts';
import { escapeControls } from '../../../protocol/logEntry.ts';

/** mongod itself truncates each attribute at 10 KiB. */
const MAX_LINE = 32_768;
/** Matches by field name, because the log can hold keys that this agent never knew. */
const BY_FIELD = new Redactor();
/** Unquoted names in a truncated command, SASL messages, cluster time keys and PEM keys. */
const SERVER_FIELD = /(?:access-key-id|\bpayload\\*"?:|\bpurpose[\\": ]+HMAC|PRIVATE KEY-).*/i;
const ATTRIBUTES = ',"attr":';

/** `redact` masks the secrets whose values are known. A structured entry remains valid JSON. */
export function safeLogLine(raw: string, redact: (text: string) => string): string {
  // Escape first: the patterns would stop at a line separator.
  const line = escapeControls(raw);
  const masked = redact(BY_FIELD.text(line).replace(SERVER_FIELD, '***'));
  const shown = masked.length > MAX_LINE ? `${masked.slice(0, MAX_LINE)}…` : masked;
  const at = shown.indexOf(ATTRIBUTES);
  if (shown === line || at < 0) return shown;
  const start = at + ATTRIBUTES.length;
  const key = masked === line ? 'truncated' : 'redacted';
  return `${shown.slice(0, start)}${JSON.stringify({ [key]: shown.slice(start) })}}`;
}
