/** The token of `--metrics-token-file`, which is not in the store and opens only the databases' metrics. */
import { hash, timingSafeEqual } from 'node:crypto';
import { permanent } from '../../base/error.ts';
import { readSecretFile } from '../../security/secretFile.ts';

const MIN_LENGTH = 16;

/** The file is read for each request, so it can appear and change at any time. */
export const metricsTokenIn =
  (file: string) =>
  async (bearer: string): Promise<boolean> => {
    const read = await readSecretFile(file, 'token');
    const token = read.ok ? read.value : '';
    if (!timingSafeEqual(hash('sha256', token, 'buffer'), hash('sha256', bearer, 'buffer'))) return false;
    if (token.length >= MIN_LENGTH) return true;
    throw permanent(
      'Unauthorized',
      'the metrics token is too short',
      `write at least ${MIN_LENGTH} random characters to the file of --metrics-token-file`,
    );
  };
