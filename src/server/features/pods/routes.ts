import type { z } from 'zod';
import { registrationRequest } from '../../../api/pods.ts';
import { BelayError } from '../../../base/error.ts';
import { MAX_JOIN_BODY } from '../../../channel/limits.ts';
import { REGISTER_PATH } from '../../../channel/registration.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { jsonBody, type Route } from '../../http/route.ts';
import { readProject } from '../projects/projects.ts';

export const registerRoute = ({ pods, store }: ApiDeps): Route => ({
  method: 'POST',
  path: REGISTER_PATH,
  id: 'registerPodAgent',
  tag: 'Host',
  summary: 'Exchange the agent key of a project for the certificate of an agent in a pod',
  role: 'anyone',
  // An agent that cannot reach the channel registers repeatedly, which must not displace the records of changes.
  audit: 'sign-in',
  body: jsonBody(registrationRequest),
  bodyLimit: MAX_JOIN_BODY,
  answers: { 200: { description: 'The certificate, the CA and the URLs of the agent channel' } },
  handle: async ({ body, request }) => {
    const given = body as z.output<typeof registrationRequest>;
    const project = await readProject(store, given.project);
    if (project !== null)
      noteAudit(request, {
        namespace: project.namespace,
        target: `Project/${project.id}`,
        detail: given.hostname,
      });
    const registration = await pods.register(given);
    if (registration !== null) return registration;
    throw new BelayError('Unauthorized', 'the project does not exist, or the agent key is wrong or revoked', {
      retry: 'never',
      fix: 'check GROUP_ID and the Secret PROJECT_ID-group-secret',
    });
  },
});
