/** PBM's diagnostics can quote connection strings, storage keys, and oplog entries with SCRAM verifiers. */
import { Secret } from '../../base/secret.ts';

const SECRETS_KEPT = 64;
const MAX_MESSAGE = 1_000;
/** The quoting around such a field varies, so the rest of the line is dropped. */
const SENSITIVE_FIELD =
  /(?:storedKey|serverKey|\bcredentials\\*"|\b(?:salt|pwd|password)\\*["=:]|\{(?:salt|pwd) |secret-?access-?key|access-?key-?id\\*["=]|session-?token|X-Amz-(?:Credential|Signature|Security-Token)).*/gi;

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

  text(raw: string): string {
    const masked = raw.replace(SENSITIVE_FIELD, '***').replace(/:\/\/[^\s/@]+@/g, '://***@');
    return [...this.#secrets]
      .sort((a, b) => b.length - a.length)
      .reduce((text, secret) => text.replaceAll(secret, '***'), masked);
  }

  /** One bounded line, for facts. Request ids are removed so that a repeated error is not a change. */
  message(raw: string): string {
    return this.text(raw)
      .replace(/(?:RequestID|HostID): [^,\s]*, /g, '')
      .replace(/\s+/g, ' ')
      .trim()
      .slice(0, MAX_MESSAGE);
  }
}
