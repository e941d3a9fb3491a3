/** The tables of the problem codes in docs/reference/codes.md. */
import { formatLimit } from '../src/base/units.ts';
import {
  PROBLEM_CODES,
  PROBLEMS,
  type ProblemCode,
  type ProblemSource,
} from '../src/model/kinds/problemTable.ts';

/** The heading and the introduction of each table. */
const SECTIONS: readonly (readonly [string, string, ...ProblemSource[]])[] = [
  ['Health problems', 'The reason is also the `cause` in [`status.health.problems`](#health).', 'Health'],
  ['Blocks', 'They make the condition `Blocked` True. [Each has a fix](#a-database-is-blocked).', 'Blocked'],
  [
    'Backup problems',
    'The condition `BackupReady` is False with the reason of the first of these.',
    'BackupReady',
  ],
  [
    'Other conditions',
    'The first problem of a condition sets its reason.',
    'DataMissing',
    'DiskSpace',
    'TLSCertificate',
    'ManagedSystemUsers',
    'Exposed',
  ],
  ['Warnings', 'Their messages are also in `status.warnings`.', 'Warning'],
  ['Other problems', 'No condition or warning shows these.', 'List'],
  [
    'Alerts only',
    "These depend on the time or on a destination's thresholds, so they are not in the status.",
    'Alert',
  ],
];

function row(code: ProblemCode, withCondition: boolean): string {
  const { meaning, severity, category, source, reason, alert, delay } = PROBLEMS[code];
  const named = withCondition ? `\`${source}\`: \`${reason}\`` : reason === code ? '' : `\`${reason}\``;
  const alerted = alert === undefined ? '' : `\`${alert}\`, ${delay ? formatLimit(delay) : 'at once'}`;
  return `| \`${code}\` | ${meaning} | ${severity} | ${category} | ${named} | ${alerted} |`;
}

export function problemReference(): string {
  const sections = SECTIONS.map(([heading, text, ...sources]) => {
    const rows = PROBLEM_CODES.filter((code) => sources.includes(PROBLEMS[code].source)).map((code) =>
      row(code, sources.length > 1),
    );
    const head = ['| Code | Meaning | Severity | Category | Reason | Alert |', '|---|---|---|---|---|---|'];
    return [`### ${heading}`, '', text, '', ...head, ...rows].join('\n');
  });
  return `\n${sections.join('\n\n')}\n`;
}
