import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { desired, running } from '../../../../../test/support/plan/fixtures.ts';
import type { AssignedCertificate, MemberState } from '../types.ts';
import { certificateTarget } from './supplied.ts';

const authority = { issuer: 'belay', trust: 'belay', notAfter: 100, rotating: false };
const from = (ca: string): AssignedCertificate => ({
  fingerprint: ca,
  issuer: ca,
  trust: ca,
  notAfter: 100,
  ...(ca === 'belay' ? {} : { suppliedChain: ca }),
});
const holding = (member: MemberState, certificate: AssignedCertificate): MemberState => ({
  ...member,
  activated: { ...member.activated!, certificate },
});

test('A9.4 TLS-02 members trust each other however often the CAs change, and end with only the last CA', async () => {
  const ca = fc.constantFrom('belay', 'first', 'second');
  const change = fc.tuple(
    fc.oneof(
      ca.map((one) => [one, one, one]),
      fc.array(ca, { maxLength: 3 }),
    ),
    fc.array(fc.nat(2)),
  );
  await fc.assert(
    fc.property(fc.array(change), ca, (changes, last) => {
      const members = running(desired()).members.map((member) => holding(member, from('belay')));
      const held = (): AssignedCertificate[] => members.map((member) => member.activated!.certificate!);
      for (const [cas, order] of [
        ...changes,
        [
          [last, last, last],
          [0, 1, 2, 0, 1, 2, 0, 1, 2],
        ] as const,
      ]) {
        const offers = Object.fromEntries(cas.map((name, i) => [`orders-${i}`, from(name)]));
        for (const i of order) {
          const target = certificateTarget(
            { members },
            { authority, certificates: { offers, problems: {} } },
            members[i]!,
            0,
          )!;
          members[i] = holding(members[i]!, target.certificate);
          expect(held().every(({ trust }) => held().every(({ issuer }) => trust.includes(issuer)))).toBe(
            true,
          );
        }
      }
      expect(held()).toEqual(
        Array(3).fill({ ...from(last), suppliedCa: last === 'belay' ? undefined : true }),
      );
    }),
  );
});
