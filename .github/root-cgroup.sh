# A step sources this before it runs tests against nodes. Only in the root control group does each test get its own share
# of the processors: see xtask/src/test_runner.rs.
echo $$ >/sys/fs/cgroup/cgroup.procs || echo "::warning::The tests stay in the container's control group, so nodes may look frozen."
