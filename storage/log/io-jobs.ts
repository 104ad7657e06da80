// The names under which `host.failures` notes that the operating system keeps refusing to use the files of logs.

export const IO_JOBS = { open: 'opening logs', read: 'reading logs', write: 'writing logs' } as const
