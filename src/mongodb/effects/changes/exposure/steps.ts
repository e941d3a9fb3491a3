import { permanent } from '../../../../base/error.ts';
import { type PublicRoutes, platformOf } from '../../../../platforms/platform.ts';
import type { ExposureStep } from '../../../plan/changes/exposure/types.ts';
import { everyMember } from '../../../plan/core/state.ts';
import { externalPorts } from '../../core/externalPorts.ts';
import { resource } from '../../core/infrastructure.ts';
import { done, type EffectTable, member, notPlaced, type Work } from '../../core/work.ts';

export const EXPOSURE_EFFECTS: EffectTable<ExposureStep> = {
  openRoute: async (work, { member: name, cidrs }) => {
    const { address, port, route } = member(work, name);
    if (address === null || port === null) throw notPlaced(name);
    const runtime = { ...resource(work, name, 'serviceId'), address, port };
    const request = {
      cidrs,
      port: route?.port ?? null,
      reservedPorts: await reservedPorts(work, name, runtime.host),
    };
    return done(await routes(work).open(runtime, request, work));
  },
  closeRoute: async (work, step) =>
    done(await routes(work).close(resource(work, step.member, 'serviceId'), work)),
};

/** The ports of other members, running or not, that share the host or the public address. */
async function reservedPorts(work: Work, name: string, host: string): Promise<readonly number[]> {
  const { publicAddress } = member(work, name);
  const others = everyMember(work.state).filter((m) => m.name !== name);
  const { uid } = work.object.metadata;
  const external = await externalPorts(work, uid);
  return [
    ...(work.portsKept?.(host, uid) ?? []),
    ...(external.get(host) ?? []),
    ...others.filter((m) => m.host === host),
    ...others.filter((m) => m.publicAddress === publicAddress).map((m) => m.route),
  ].flatMap((holder) => holder?.port ?? []);
}

function routes({ platforms, desired }: Work): PublicRoutes {
  const found = platformOf(platforms, desired).routes;
  if (found !== undefined) return found;
  throw permanent(
    'Unsupported',
    `platform ${desired.platform} does not support public routes`,
    'Remove spec.exposure.',
  );
}
