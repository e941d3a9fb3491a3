import { expect, test, vi } from 'vitest';
import { desired, observed } from '../../../../../test/support/plan/fixtures.ts';
import { certificateReports } from '../../../plan/changes/tls/certificateStatus.ts';
import { initialState } from '../../../plan/core/state.ts';
import * as topology from '../../../plan/core/topology.ts';
import { readPodChains } from './podFiles.ts';

test.each([true, false])(
  'a certificate is reported as missing only if an agent looked for it (%s)',
  async (connected) => {
    const want = desired({ tlsMode: 'requireTLS', suppliedCertificates: { prefix: 'prod', ca: null } });
    const state = initialState(want);
    vi.spyOn(topology, 'processOf').mockReturnValue({ certificateKeyFile: '/tls/member.pem' } as never);
    const agents = {
      host: () => ({ connected }),
      certificateFile: () => Promise.reject(new Error('no file')),
    };
    const [found] = await readPodChains(agents as never, want, state.members, 0);
    if (found?.chain.ok !== false) return expect.unreachable();
    const certificates = { offers: {}, problems: { [found.member.name]: found.chain.error } };
    const reports = certificateReports({
      desired: want,
      state,
      observed: observed({ certificates }),
    } as never);
    expect(reports.some((report) => 'code' in report && report.code === 'CertificateMissing')).toBe(
      connected,
    );
  },
);
