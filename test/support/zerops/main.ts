/** `npm run test:zerops`: the platform conformance suite on the project that the arguments name. */
import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { Command } from 'commander';

const flags = new Command('npm run test:zerops --')
  .description('Creates billed services in a Zerops project, tests them and deletes them.')
  .requiredOption('--zerops-url <url>', 'API of the Zerops region')
  .requiredOption('--zerops-project <id>', 'the project')
  .requiredOption('--zerops-token-file <file>', 'file with the access token')
  .requiredOption(
    '--public-url <url>',
    "https URL, with a free port, at which the project's containers reach this machine",
  )
  .option('--mongodb <version>', 'exact version to deploy', '8.0.32-14')
  .parse()
  .opts();

const settings = {
  url: flags['zeropsUrl'],
  project: flags['zeropsProject'],
  tokenFile: resolve(process.env['INIT_CWD'] ?? '', flags['zeropsTokenFile']),
  publicUrl: flags['publicUrl'],
  version: flags['mongodb'],
};
const vitest = ['node_modules/vitest/vitest.mjs', 'run', '--config', 'test/support/zerops/vitest.config.ts'];
const env = { ...process.env, BELAY_TEST_ZEROPS: JSON.stringify(settings) };
process.exitCode = spawnSync(process.execPath, vitest, { stdio: 'inherit', env }).status ?? 1;
