package api

// The files that are exempt from the linters use these helpers of the harness by older names.

import "chorad.tests/api/harness"

var (
	awaitCondition    = harness.AwaitCondition
	awaitExitStatus   = harness.AwaitExitStatus
	awaitLogs         = harness.AwaitLogs
	awaitRepairMetric = harness.AwaitMetric
	awaitRepairs      = harness.AwaitRepairs
	flushStore        = harness.FlushStore
	launchMembers     = harness.LaunchMembers
	leadAt            = harness.LeadAt
	mustCall          = harness.MustCall
	overloadAwait     = harness.AwaitMetricSum
	putOnce           = harness.PutOnce
	repairMetric      = harness.Metric
	runParallel       = harness.RunParallel
	seriesValue       = harness.SeriesValue
	startWithDelay    = harness.StartWithDelay
)

func succeeds[T any](value T, err error) T { return harness.Succeeds(value, err) }
