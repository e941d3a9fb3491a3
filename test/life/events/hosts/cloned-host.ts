/**
 * A copy of a host's disk boots beside the host, 20 seconds after it was made. The copy resolves the host's name to itself, so its
 * sole member could become primary and archive. It boots again while the host's own agent is down, and a user wrongly chooses it.
 * No process of the host may end.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { SECOND } from '../../../../src/base/units.ts';
import { killChild, processesOn } from '../../../support/hosts.ts';
import { onHost, run } from '../../../support/network/hosts.ts';
import { type Fault, hasZones, isManaged } from '../../event.ts';
import { Violation } from '../../judge/violation.ts';
import { checkNoLossAdvised, hasProblem, untilNamed } from '../../machines.ts';
import { COPY_HOST, SHARED_HOST } from '../../site/network.ts';

const BOOT = 'mount --bind "$0" "$1" && mount --bind "$0.hosts" /etc/hosts && shift && "$@"';

export default {
  needs: (shape) => hasZones(shape) && isManaged(shape),
  allows: 'shared',
  onlyByName: true,
  async cause(scenario) {
    const { site, shop, other } = scenario;
    const { stack, controls } = site;
    const [data, image] = [stack.agentDir(SHARED_HOST), `${stack.dir}/${scenario.newName('image')}`];
    const members = processesOn(stack, SHARED_HOST);
    await site.whileAgentsFrozen(async () => {
      for (const pid of members) process.kill(pid, 'SIGSTOP');
      try {
        run(['cp', '-a', '--sparse=always', data, image]);
      } finally {
        for (const pid of members) process.kill(pid, 'SIGCONT');
      }
    });
    writeFileSync(`${image}.hosts`, `127.0.0.1 localhost\n127.0.1.1 ${SHARED_HOST}\n`);
    const machine = [
      'unshare',
      '--mount',
      '--pid',
      '--mount-proc',
      '--kill-child',
      'sh',
      '-c',
      BOOT,
      image,
      data,
    ];
    const boot = () =>
      stack.spawn(['agent', '--data', data, '--address', SHARED_HOST, '--bin-dir', controls.builds], {}, [
        ...onHost(COPY_HOST),
        ...machine,
      ]);
    const hasOnlyOwnMembers = (): boolean => processesOn(stack, SHARED_HOST).join() === members.join();
    const checkMembers = (): void => {
      if (!hasOnlyOwnMembers()) throw new Violation('Contained', 'a duplicate has started a member');
    };
    await sleep(20 * SECOND);

    scenario.say(`a copy of ${SHARED_HOST} boots`);
    let copy = boot();
    try {
      await untilNamed(scenario, other, 'DuplicateHost', /two machines have the identity/);
      await scenario.until('the end of the members on the copy', hasOnlyOwnMembers);
      await Promise.all([killChild(copy), site.killAgents([SHARED_HOST])]);
      scenario.say('the copy boots again, while the host has no agent');
      copy = boot();
      await sleep(15 * SECOND);
      checkMembers();
      scenario.say('a user declares the copy to be the host');
      rmSync(`${image}/duplicate.json`);
      await scenario.until('the outdated data of the copy', () => hasProblem(other, 'StartedOutdated'));
      scenario.say("the host's own agent returns");
      site.startAgents([SHARED_HOST]);
      await scenario.until('the return of the host', () => !hasProblem(other, 'StartedOutdated'));
      await scenario.until('the end of the members on the copy', hasOnlyOwnMembers);
      for (const subject of [shop, other]) checkNoLossAdvised(subject);
    } finally {
      await killChild(copy);
    }
  },
} satisfies Fault;
