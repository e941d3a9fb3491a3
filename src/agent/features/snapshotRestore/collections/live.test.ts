import { MongoNetworkError, MongoServerError } from 'mongodb';
import { expect, test } from 'vitest';
import { NoResponse } from '../../../../system/clock.ts';
import { creationFailure, mayPass } from './live.ts';

const refusal = (code: number): Error => new MongoServerError({ code, message: 'refused' });

test.each([134, 12_587, 13_388, 10_107, 361])('a restore tries again after error %i', (code) => {
  const error = refusal(code);
  expect([mayPass(error), creationFailure(error, 'a.b')]).toEqual([true, error]);
});

test.each([67, 14_031])('error %i fails a restore', (code) => {
  expect(creationFailure(refusal(code), 'a.b')).toMatchObject({ fault: 'source' });
});

test('a lost connection is temporary, and a fault of the program is not', () => {
  const errors = [new MongoNetworkError('closed'), new NoResponse(), new TypeError()];
  expect(errors.map(mayPass)).toEqual([true, true, false]);
});
