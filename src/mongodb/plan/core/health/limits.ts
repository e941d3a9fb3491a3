/** The limits that members are near or have reached, and their remedies. */
import { definedFields } from '../../../../base/records.ts';
import { formatList } from '../../../../base/units.ts';
import { capabilitiesOf } from '../../../../model/kinds/platforms.ts';
import {
  countsConnections,
  isLimitName,
  LIMITS,
  type LimitName,
  limitText,
  reachedText,
} from '../../../../model/mongodb/limits.ts';
import { editSpec, manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { ClientCount, LimitFacts } from '../../../../protocol/facts.ts';
import { isRefusing, type MemberView } from '../interpret.ts';
import type { ProblemDraft } from '../problems.ts';
import type { Desired } from '../types.ts';

type Limit = LimitFacts & { readonly name: LimitName };

const limitsOf = ({ facts }: MemberView): readonly Limit[] =>
  facts?.limits?.filter((limit): limit is Limit => isLimitName(limit.name)) ?? [];

const clientText = ({ address, application, connections }: ClientCount): string =>
  `${application === undefined ? '' : `${JSON.stringify(application)} at `}${address} (${connections})`;

/** The end of the sentence that a member refuses clients. */
export function refusalDetail(view: MemberView): string {
  const limit = limitsOf(view).find(({ name }) => name === view.facts?.refusing?.limit);
  return limit === undefined ? '' : ` at ${limitText(limit.name, limit.max)}`;
}

export function limitRemedies(
  desired: Desired,
  view: MemberView,
  name: LimitName,
): readonly [Remedy, ...Remedy[]] {
  const { name: member, host } = view.member;
  const { fix, fixInPods = fix, field, needsRestart } = LIMITS[name];
  const inPods = capabilitiesOf(desired).externalRuntimes;
  const raise =
    field === undefined ? manual(inPods ? fixInPods : `on host ${host}, ${fix}`) : editSpec(fix, field);
  const restart = (description: string): readonly Remedy[] => [
    { action: 'RestartMembers', member, description },
  ];
  const disconnect = isRefusing(view)
    ? restart(`if the clients cannot be stopped, restart ${member} to disconnect them`)
    : [];
  const restarts =
    needsRestart && !inPods
      ? restart(`after that, restart ${member}, which keeps its old limit`)
      : disconnect;
  const clients = limitsOf(view).find((limit) => limit.name === name)?.clients ?? [];
  if (clients.length === 0) return [raise, ...restarts];
  const largest = formatList(clients.map(clientText));
  return [
    manual(`close connections to ${member}, or lower maxPoolSize, in its largest clients: ${largest}`),
    raise,
    ...restarts,
  ];
}

function messageOf({ member }: MemberView, { name, reached, max, clients = [] }: Limit): string {
  const [largest] = countsConnections(name) ? clients : [];
  const client = largest === undefined ? '' : `; its largest client is ${clientText(largest)}`;
  return reached
    ? `on ${member.name}, ${reachedText(name, max)}${client}`
    : `${member.name} is near ${limitText(name, max)}, at which ${LIMITS[name].effect}${client}`;
}

/** Reached limits come first. */
export function limitWarnings({
  desired,
  all,
}: {
  readonly desired: Desired;
  readonly all: readonly MemberView[];
}): readonly ProblemDraft[] {
  return all
    .flatMap((view) => limitsOf(view).map((limit) => ({ view, limit })))
    .sort((a, b) => Number(b.limit.reached) - Number(a.limit.reached))
    .map(({ view, limit }) => {
      const { name, reached, used, max, clients } = limit;
      return {
        code: reached ? 'LimitReached' : 'LimitNear',
        subject: view.member.name,
        message: messageOf(view, limit),
        remedies: limitRemedies(desired, view, name),
        details: {
          members: [view.member.name],
          limit: {
            name,
            ...definedFields({ used, max }),
            ...(clients && { clients }),
          },
        },
      };
    });
}
