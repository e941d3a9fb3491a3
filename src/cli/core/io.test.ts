/** Runs the real streams in a pseudo-terminal from util-linux's `script`. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { has } from '../../../test/support/stack.ts';

const PROBE = `import { realIo } from '${import.meta.dirname}/io.ts'; console.log('interactive=' + realIo().isInteractive())`;
const COMMAND = '"$NODE" --input-type=module -e "$PROBE"';
/** `set -m` turns on the job control of an interactive shell. */
const typed = (line: string): string => `set -m; ${line}; true`;

test.skipIf(!has('script', '--version')).each([
  ['typed into a shell', true, typed(COMMAND)],
  ['with its results in a pipe', true, typed(`${COMMAND} | cat`)],
  ['with its questions in a log', false, typed(`${COMMAND} 2>&1 | cat`)],
  ['with input from a pipe', false, typed(`true | ${COMMAND}`)],
  ['in the background', false, typed(`${COMMAND} & wait`)],
  ['as the command of ssh -t', false, `exec ${COMMAND}`],
  ['in a script under ssh -t', false, `${COMMAND}; true`],
])('%s, a command is interactive: %s', (_, expected, line) => {
  const env = { ...process.env, SHELL: '/bin/bash', NODE: process.execPath, PROBE };
  const output = execFileSync('script', ['-qec', line, '/dev/null'], { env, encoding: 'utf8' });
  expect(output).toContain(`interactive=${expected}`);
});
