import { z } from 'zod';

const reported = (text: string): z.ZodNullable<z.ZodString> => z.string().nullable().describe(text);

export const buildsSchema = z.object({
  members: z.array(
    z.object({
      name: z.string(),
      host: reported('Host of the member.'),
      os: reported('Operating system of the host.'),
      architecture: reported('CPU architecture of the host.'),
      agent: reported('Version of the agent.'),
      mongodb: reported('Version that the member runs.'),
      pbm: reported('Version of the running pbm-agent.'),
      restic: reported('Version of restic that the agent last used.'),
    }),
  ),
});
export type MemberBuilds = z.output<typeof buildsSchema>['members'][number];
