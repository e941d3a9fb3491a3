import { UUID } from 'mongodb';
import { expect, test } from 'vitest';
import { RawDocument } from './rawDocument.ts';

test('a value does not depend on those that were read before it', () => {
  const long = 'x'.repeat(254);
  const texts = ['\0\0', '', 'ab', 'ac', 'bb', 'é', 'è', `${long}a`, `${long}b`, `${long}ab`];
  for (const text of texts.flatMap((first) => texts.flatMap((second) => [first, second]))) {
    const ui = new UUID(Buffer.alloc(16, text));
    const document = RawDocument.from({ nt: 'other', ns: text, ui });
    expect([document.text('ns'), document.uuid('ui')]).toEqual([text, ui.toHexString(false)]);
    expect([document.text('ui'), document.uuid('ns'), document.has('n')]).toEqual(['', '', false]);
  }
});
