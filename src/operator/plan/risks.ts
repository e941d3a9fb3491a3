/** How the risks of a MongoDB show in its status. */
import { formatCount } from '../../base/units.ts';
import type { Risk } from '../../model/kinds/risk.ts';
import { EVENT_MESSAGE_LIMIT } from './health.ts';
import type { ResourceStatus } from './shapes.ts';

/** The remedies that keep data come first, and those that discard it last. */
export function withRiskRemedies(risks: readonly Risk[], others: readonly unknown[]): readonly unknown[] {
  const own = risks.flatMap(({ reason, remedies }) => remedies.map((remedy) => ({ reason, ...remedy })));
  return [...own.filter((one) => !one.losesData), ...others, ...own.filter((one) => one.losesData)];
}

/** The DataAtRisk condition, which exists only while it is True. */
export function riskCondition(
  status: ResourceStatus,
): { readonly status: 'True'; readonly reason: string; readonly message: string } | undefined {
  const [first, ...others] = status.risks ?? [];
  if (first === undefined) return undefined;
  const more = others.length === 0 ? '' : ` (and ${formatCount(others.length, 'other risk')})`;
  return {
    status: 'True',
    reason: first.reason ?? '',
    message: `${first.message}${more}`,
  };
}

/** With the safest remedy, unless its command would be cut. */
export function riskText({ message, remedies: [first] }: Risk): string {
  const text = `${message}; ${first?.description}: ${first?.command}`;
  return text.length <= EVENT_MESSAGE_LIMIT ? text : `${message}; see status.remedies of the MongoDB`;
}
