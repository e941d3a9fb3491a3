/** Vitest setup file: the CLI's `--ca-file` changes the TLS identity check of the process, which test files share. */
import tls from 'node:tls';
import { afterAll } from 'vitest';

const { checkServerIdentity } = tls;
afterAll(() => {
  tls.checkServerIdentity = checkServerIdentity;
});
