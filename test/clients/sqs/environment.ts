// AWS's SDKs look for keys in the environment, in files and at the instance metadata service. A test must find none.

/** For this process and the ones that it starts. */
export function forgetAwsSettings(): void {
  for (const name of Object.keys(process.env)) if (/^(AWS|BOTO)_|_PROXY$/i.test(name)) delete process.env[name]
  Object.assign(process.env, {
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    BOTO_CONFIG: '/dev/null',
  })
}
