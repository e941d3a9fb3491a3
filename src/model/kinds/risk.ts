/** Dangers that only the operator sees: a deletion that loses data when a pod ends, or a majority on one node. */
import { z } from 'zod';
import { attempt } from '../../base/attempt.ts';
import type { DeepReadonly } from '../schema/fields.ts';
import { warningText } from './problemTable.ts';

/** On a MongoDB in the control plane: the risks that its operator last reported, as JSON. */
export const RISKS_ANNOTATION = 'belay.dev/risks';
/** On a MongoDB in the control plane: the risks of its placement, which are only warnings. */
export const PLACEMENT_ANNOTATION = 'belay.dev/placement-risks';
/** On a MongoDB in the control plane: what its pods keep from an earlier release. */
export const UPGRADE_ANNOTATION = 'belay.dev/upgrade-risks';
export const MAX_RISKS = 20;

const text = z.string().max(2_000);
const riskSchema = z.object({
  reason: text,
  /** KIND/NAMESPACE/NAME of the deleted object, or of the replica set. */
  object: text,
  message: text,
  remedies: z
    .array(z.object({ action: text, description: text, command: text, losesData: z.boolean() }))
    .max(4),
});
export const risksSchema = z.array(riskSchema).max(MAX_RISKS);
export type Risk = DeepReadonly<z.output<typeof riskSchema>>;

export function risksOf(
  annotations: Readonly<Record<string, string>>,
  key: string = RISKS_ANNOTATION,
): readonly Risk[] {
  const stored = annotations[key];
  if (stored === undefined) return [];
  return attempt(() => risksSchema.parse(JSON.parse(stored)), []);
}

/** The codes of the problems that the operator finds. */
export const RISK_CODES = ['DataAtRisk', 'Placement'] as const;
export type RiskCode = (typeof RISK_CODES)[number];

export const riskWarning = (code: RiskCode, { message }: Risk): string => warningText({ code, message });
