/** PBM's diagnostics can quote connection strings, storage keys, and documents, including SCRAM verifiers. */

import { Secret } from './secret.ts';
import { formatMoment, SECOND } from './units.ts';

const SECRETS_KEPT = 64;
const MAX_MESSAGE = 1_000;
/** The quoting around such a field varies, so the rest of the line is dropped. */
const SENSITIVE_FIELD =
  /(?:storedKey|serverKey|\bcredentials\\*"|\b(?:salt|pwd|password)\\*["=:]|\{(?:salt|pwd) |secret-?access-?key|access-?key-?id\\*["=]|session-?token|X-Amz-(?:Credential|Signature|Security-Token)).*/gi;

/** PBM prints timestamps as `{SECONDS INCREMENT}`. Any other brace may begin a document. */
const DOCUMENT = /\[?\{(?!\d+ \d+\})/;
const CHUNK_NAMES = /^\{\S+ \S+ \w+ \{\d+ \d+\} \{\d+ \d+\} \d+\}$/;

/** Drops everything from the first document on, because it may span lines and the server's error may quote its values. */
export function withoutDocuments(text: string): string {
  const at = text.search(DOCUMENT);
  const rest = text.slice(at);
  if (at < 0 || CHUNK_NAMES.test(rest)) return text;
  const [, seconds, namespace] =
    /^\{\s*"Timestamp":\s*\{\s*"T":\s*(\d{1,10})\b[^[]*?"Namespace":\s*"([^"]*)"/.exec(rest) ?? [];
  const cause = /.*\| merr <nil>: applyOps: (\(\w+\))/s.exec(rest)?.[1];
  const entry = namespace && `on ${namespace} at ${formatMoment(Number(seconds) * SECOND)}`;
  return [text.slice(0, at).trimEnd(), '(document omitted)', entry, cause].filter(Boolean).join(' ');
}

export class Redactor {
  readonly #secrets = new Set<string>();

  /** Remembers every Secret inside the value. */
  add(value: unknown): this {
    if (value instanceof Secret) {
      const text = String(value.reveal());
      for (const form of [text, encodeURIComponent(text)].filter(Boolean)) {
        this.#secrets.delete(form);
        this.#secrets.add(form);
      }
      for (const old of [...this.#secrets].slice(0, -SECRETS_KEPT)) this.#secrets.delete(old);
    } else if (typeof value === 'object' && value !== null)
      for (const field of Object.values(value)) this.add(field);
    return this;
  }

  /** For PBM's log, in which the lines of a document are indented. */
  log(raw: string): string {
    return this.text(
      raw
        .split(/\n(?![\s}])/)
        .map(withoutDocuments)
        .join('\n'),
    );
  }

  text(raw: string): string {
    const masked = raw.replace(SENSITIVE_FIELD, '***').replace(/:\/\/[^\s/@]+@/g, '://***@');
    return [...this.#secrets]
      .sort((a, b) => b.length - a.length)
      .reduce((text, secret) => text.replaceAll(secret, '***'), masked);
  }

  /** One bounded line, for facts. Request ids are removed so that a repeated error is not a change. */
  message(raw: string): string {
    const line = this.text(withoutDocuments(raw))
      .replace(/(?:RequestID|HostID): [^,\s]*, /g, '')
      .replace(/\s+/g, ' ')
      .trim();
    // A chain of errors ends with its cause.
    const half = MAX_MESSAGE / 2;
    return line.length > MAX_MESSAGE ? `${line.slice(0, half - 1)}…${line.slice(-half)}` : line;
  }
}
