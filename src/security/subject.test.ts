import { expect, test } from 'vitest';
import { parseSubject } from './subject.ts';

test('a subject is unescaped and put in certificate order', () => {
  expect(parseSubject('CN=app,O=Example\\, Inc.')).toEqual([
    ['O', 'Example, Inc.'],
    ['CN', 'app'],
  ]);
});

test.each(['', 'app', 'cn=app', 'CN=a, O=b', 'CN=a ,O=b', 'CN=a,', 'CN=a+O=b', 'CN=#04', 'CN=é', 'CN=a\\'])(
  '%j is not a subject as MongoDB prints it',
  (text) => {
    expect(parseSubject(text)).toBeNull();
  },
);
