import { expect, test } from 'vitest';
import { makeCertificate } from '../../../../test/support/certificates.ts';
import { loginProblem } from './connect.ts';

test('connect explains why a file cannot log an X.509 user in', async () => {
  const { key, cert } = await makeCertificate('billing,O=Example');
  const username = 'O=Example,CN=billing';
  expect(loginProblem(key + cert, username)).toBeUndefined();
  expect(loginProblem(key + cert, 'CN=billing,O=Example')).toContain(`subject is ${username}`);
  expect(loginProblem(undefined, username)).toContain('add --certificate');
  for (const half of [key, cert]) expect(loginProblem(half, username)).toContain('must contain both');
});
