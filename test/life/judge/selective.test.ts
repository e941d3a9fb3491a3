import { expect, test } from 'vitest';
import { checkFallback } from './selective.ts';

test("a fallback to the whole snapshot fails a seed, and one to the oplog's file does not", () => {
  const result = (files: string): string => `restored; fell back to ${files} of shop, because mongod exited`;
  expect(() => checkFallback(result('the whole snapshot'), '8.0.23')).toThrow('no event explains');
  expect(() => checkFallback(result("the oplog's file"), '8.0.23')).not.toThrow();
});
