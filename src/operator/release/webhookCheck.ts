/** Finds out whether the API server can call the operator's webhooks. A firewall can block them while every probe of the pods passes. */
import type { Risk } from '../../model/kinds/risk.ts';
import { kubectl } from '../../model/remedies/kubectl.ts';
import { hasStatus, messageOf } from '../http.ts';
import type { Manifest } from '../plan/objects.ts';
import type { Release } from './objects.ts';

/** A call can also fail while a rollout changes the Service's endpoints. */
const FAILURES_TO_REPORT = 3;

export interface WebhookCheck {
  /** The consecutive calls that have failed. */
  readonly failures: number;
  readonly risk?: Risk | undefined;
}

export const REACHABLE: WebhookCheck = { failures: 0 };

type Named = Pick<Release, 'name' | 'namespace'>;

/** The chart's webhook `check` matches only this object, which is created as a dry run. */
export const checkObject = ({ name, namespace }: Named): Manifest => ({
  apiVersion: 'coordination.k8s.io/v1',
  kind: 'Lease',
  metadata: { namespace, name: `${name}-webhook-check`, labels: { 'belay.dev/webhook-check': name } },
});

/** The API server names the webhook only in its message. Any other error says nothing about the webhooks. */
export const isFailedCall = (error: unknown): boolean =>
  hasStatus(error, 500) && messageOf(error).includes('"check.belay.dev"');

/** The risk keeps its first text, because the API server's errors contain changing ports. */
export function afterCheck(before: WebhookCheck, release: Named, failure: string | undefined): WebhookCheck {
  if (failure === undefined) return REACHABLE;
  const failures = before.failures + 1;
  if (failures < FAILURES_TO_REPORT) return { failures };
  return { failures, risk: before.risk ?? unreachable(release, failure) };
}

function unreachable({ name, namespace }: Named, failure: string): Risk {
  const cause = failure.replace(/.*"check\.belay\.dev": (failed to call webhook: )?/s, '').slice(0, 300);
  return {
    reason: 'WebhookUnreachable',
    object: `Service/${namespace}/${name}-webhook`,
    message: `the API server cannot call the operator's webhooks (${cause}), so evictions fail or are not checked, resources are not validated, and pods get no zone`,
    remedies: [
      {
        action: 'Inspect',
        description:
          'set the chart value webhook.port to a port that the firewall admits (10250 on a private GKE cluster), or admit the API server to these endpoints',
        command: kubectl(
          namespace,
          'get',
          'endpointslices',
          '-l',
          `kubernetes.io/service-name=${name}-webhook`,
        ),
        losesData: false,
      },
    ],
  };
}
