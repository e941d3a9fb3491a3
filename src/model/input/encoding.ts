/** Strict text decoding. A lenient decoder would silently change user names and passwords. */

import { attempt } from '../../base/attempt.ts';
import { err, ok, type Result } from '../../base/result.ts';
import type { Position } from './locate.ts';

// A web standard global, missing from the ECMAScript typings that this module is checked against.
declare const TextDecoder: new (
  encoding: string,
  options: { fatal: boolean },
) => { decode(bytes: Uint8Array, options: { stream: boolean }): string };

/** Decodes UTF-8 or UTF-16 and removes the byte order mark. The error locates the first invalid byte. */
export function decodeText(bytes: Uint8Array): Result<string, { position: Position; message: string }> {
  const encoding = detectEncoding(bytes);
  if (encoding === 'UTF-32')
    return err({
      position: { line: 1, column: 1 },
      message: 'the input is UTF-32 or binary data; save it as UTF-8',
    });
  const text = decode(bytes, encoding, false);
  if (text !== undefined) return ok(text);
  const lines = validPrefix(bytes, encoding).split(/\r\n?|\n/);
  return err({
    position: { line: lines.length, column: (lines.at(-1)?.length ?? 0) + 1 },
    message: `the input is not valid ${encoding}; save it as UTF-8`,
  });
}

/** For a caller that names the file in its own error. */
export function decodeTextOrThrow(bytes: Uint8Array): string {
  const text = decodeText(bytes);
  if (!text.ok) throw new Error(text.error.message);
  return text.value;
}

/** By byte order mark, or by the zero bytes of a leading ASCII character (YAML 1.2, section 5.2). */
function detectEncoding([a, b, c, d]: Uint8Array): string {
  if ((a === 0 && b === 0) || (c === 0 && d === 0)) return 'UTF-32';
  if ((a === 0xfe && b === 0xff) || a === 0) return 'UTF-16BE';
  if ((a === 0xff && b === 0xfe) || b === 0) return 'UTF-16LE';
  return 'UTF-8';
}

function decode(bytes: Uint8Array, encoding: string, stream: boolean): string | undefined {
  return attempt(() => new TextDecoder(encoding, { fatal: true }).decode(bytes, { stream }), undefined);
}

/** TextDecoder does not report where it failed, so bisect. */
function validPrefix(bytes: Uint8Array, encoding: string): string {
  let [valid, invalid, prefix] = [0, bytes.length, ''];
  while (invalid - valid > 1) {
    const middle = (valid + invalid) >>> 1;
    const text = decode(bytes.subarray(0, middle), encoding, true);
    if (text === undefined) invalid = middle;
    else [valid, prefix] = [middle, text];
  }
  return prefix;
}
