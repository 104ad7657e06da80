// KafkaJS's request queue sets a timer to -1 - Date.now() whenever it is not throttled, and Node warns of that once.
// Importing this file hides that warning, and no other.

const listeners = process.listeners('warning')
process.removeAllListeners('warning')
process.on('warning', (warning) => {
  if (warning.name === 'TimeoutNegativeWarning' && warning.stack?.includes('scheduleCheckPendingRequests')) return
  for (const listener of listeners) listener(warning)
})
