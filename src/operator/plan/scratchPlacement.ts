/** A drill's scratch pods inherit the rules that give each member its own node, although no node may be left for them. */
import { z } from 'zod';
import type { Loose } from '../../model/schema/paths.ts';
import { merge } from './merge.ts';

const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
const PREFERRED = 'preferredDuringSchedulingIgnoredDuringExecution';

const terms = z.array(z.looseObject({})).optional();
const templateSchema = z.object({
  spec: z.object({
    affinity: z
      .object({ podAntiAffinity: z.object({ [REQUIRED]: terms, [PREFERRED]: terms }).optional() })
      .optional(),
  }),
});

/** Makes required anti-affinity a preference, and drops the spread constraints. */
export function withRelaxedPlacement(template: Loose): Loose {
  const rules = templateSchema.safeParse(template).data?.spec.affinity?.podAntiAffinity;
  const relaxed = (rules?.[REQUIRED] ?? []).map((podAffinityTerm) => ({ weight: 100, podAffinityTerm }));
  const podAntiAffinity = { [REQUIRED]: null, [PREFERRED]: [...(rules?.[PREFERRED] ?? []), ...relaxed] };
  return merge(template, { spec: { affinity: { podAntiAffinity }, topologySpreadConstraints: null } });
}
