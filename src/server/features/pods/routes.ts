import { PODS } from '../../../api/pods.ts';
import { permanent } from '../../../base/error.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { readProject } from '../projects/projects.ts';
import type { ServerDeps } from './pods.ts';

export const podRoutes = ({ pods, store }: ServerDeps): readonly Endpoint[] =>
  implement(PODS, {
    registerPodAgent: async ({ body, request }) => {
      const project = await readProject(store, body.project);
      if (project !== null)
        noteAudit(request, {
          namespace: project.namespace,
          target: `Project/${project.id}`,
          detail: body.hostname,
        });
      const registration = await pods.register(body);
      if (registration !== null) return registration;
      throw permanent(
        'Unauthorized',
        'the project does not exist, or the agent key is wrong or revoked',
        'check GROUP_ID and the Secret PROJECT_ID-group-secret',
      );
    },
  });
