/** The report of a rehearsal as text. */

import type { ApiObject } from '../../../api/objects.ts';
import { formatCount } from '../../../base/units.ts';
import {
  findingText,
  measurementText,
  rehearsalFacts,
  UNCOMPARED_TEXT,
} from '../../../model/display/rehearsalText.ts';
import type { Finding, RehearsalReport } from '../../../model/kinds/rehearsalReport.ts';
import { inLine } from '../../core/output.ts';

const shapeLine = ({
  operation,
  namespace,
  shape,
}: Pick<Finding, 'operation' | 'namespace' | 'shape'>): string =>
  `  ${operation} ${namespace} ${shape}`.trimEnd();

const findingLines = (finding: Finding): readonly string[] => [
  shapeLine(finding),
  `    ${findingText(finding)}: ${finding.affected} of ${formatCount(finding.samples, 'sample')}, ${finding.stages.join(' and ')}`,
  `    before  ${measurementText(finding.before)}`,
  `    after   ${measurementText(finding.after)}`,
];

const section = (title: string, lines: readonly string[], omitted = 0): readonly string[] =>
  lines.length === 0 ? [] : ['', title, ...lines, ...(omitted > 0 ? [`  and ${omitted} more`] : [])];

function reportLines({
  findings,
  omittedFindings,
  effects = [],
  uncompared,
  omittedUncompared,
}: RehearsalReport): readonly string[] {
  const others = findings.filter(({ regression }) => !regression);
  const effectLines = (regression: boolean): readonly string[] =>
    effects.filter((each) => each.regression === regression).map(({ message }) => `  ${message}`);
  return [
    ...section(
      'Regressions',
      [...effectLines(true), ...findings.filter(({ regression }) => regression).flatMap(findingLines)],
      others.length === 0 ? omittedFindings : 0,
    ),
    ...section(
      'Other differences',
      [...effectLines(false), ...others.flatMap(findingLines)],
      others.length === 0 ? 0 : omittedFindings,
    ),
    ...section(
      'Not fully compared',
      uncompared.flatMap((each) => [
        shapeLine(each),
        `    ${UNCOMPARED_TEXT[each.reason]} (${formatCount(each.samples, 'sample')})`,
      ]),
      omittedUncompared,
    ),
  ];
}

export function rehearsalLines(
  rehearsal: ApiObject<'Rehearsal'>,
  warnings: readonly string[] = [],
): readonly string[] {
  const report = rehearsal.status?.report;
  const facts = [...rehearsalFacts(rehearsal), ...warnings.map((warning) => ['Warning', warning] as const)];
  return [
    ...facts.map(([label, value]) => `${label.padEnd(12)} ${value}`),
    ...(report ? reportLines(report) : []),
  ].map(inLine);
}
