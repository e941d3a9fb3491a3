/** The lines with which checks print their results. */
import type { Finding } from '../../../base/findings.ts';
import { inLine } from '../output.ts';

const MARKS = { passed: '✔', warning: '!', failed: '✘' };

export const resultLine = (result: keyof typeof MARKS, name: string, width: number, text: string): string =>
  `${MARKS[result]} ${name.padEnd(width)} ${text}`;

export const fixLines = (
  { fix, command }: Pick<Finding, 'fix' | 'command'>,
  indent: number,
): readonly string[] =>
  [fix && `fix: ${fix}`, command && `$ ${command}`].flatMap((line) =>
    line ? ' '.repeat(indent) + inLine(line) : [],
  );
