import { expect, test } from 'vitest';
import { decodeLz4 } from './blocks.ts';

const literal = Buffer.from(Array.from({ length: 250 }, (_, n) => n));

test.for([1, 3, 127, 128, 200, 250])('a short or long match at offset %i repeats those bytes', (offset) => {
  for (const length of [19, 127, 128, 200, 270]) {
    const expected = [...literal];
    while (expected.length < literal.length + length) expected.push(expected.at(-offset)!);
    const block = Buffer.from([0xff, literal.length - 15, ...literal, offset, 0, length - 19]);
    expect([...decodeLz4(block)]).toEqual(expected);
  }
});
