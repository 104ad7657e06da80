// The unit that checks a start has the operator's settings, and runs none of the service's other commands.

import t from 'tap'
import { checkUnit, serviceSettings } from '../../../cli/servers/start-check.ts'

const PRINTED = `# /etc/systemd/system/milena.service
[Unit]
OnFailure=page.service
[Service]
Type=exec
ExecSearchPath=/opt/milena/node/bin:/usr/bin
ExecStart=node /opt/milena/dist/cli/milena.js serve
User=milena
Restart=on-failure
RestrictRealtime=yes
[Install]
WantedBy=multi-user.target

# /etc/systemd/system/milena.service.d/override.conf
[Service]\r
Environment=A=100%%p \\
# A comment does not end the line.
  B=%N
EnvironmentFile=-/etc/%p/secrets
LoadCredential=key:/etc/key
ExecStartPre=/bin/rm /var/lib/milena/x
ExecStopPost=/bin/page
FailureAction=reboot
SuccessExitStatus=2
`

t.test("the check's unit takes the staged release and files, and the service's user and secrets", async (t) => {
  const command = 'ExecStart=node /opt/milena/dist/cli/milena.js serve --check'
  const [copied] = checkUnit(serviceSettings(PRINTED), command, true).split('\nType=oneshot')
  t.strictSame(copied.split('\n'), [
    '[Service]',
    'ExecSearchPath=/opt/milena.next/node/bin:/usr/bin',
    'User=milena',
    'RestrictRealtime=yes',
    'Environment=A=100%%p    B=milena',
    'EnvironmentFile=-/run/milena-check/etc/secrets',
    'LoadCredential=key:/etc/key',
    'ExecStart=node /opt/milena.next/dist/cli/milena.js serve --check',
  ])
})
