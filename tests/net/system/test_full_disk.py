def test_a_member_with_a_full_disk_catches_up(machine, cluster):
    c = cluster(*[machine(f"billing-{i}", disk_mib=64) for i in range(3)]).start().wait_healthy()
    full = c.followers()[0]
    c.machines[full].disk.fill()
    for i in range(32):  # Use up the space that the member has preallocated.
        c.put(f"/ballast/{i}", "x" * 256 * 1024)
    c.members[full].wait_for("error: .*No space left on device")

    c("put", "/billing/workers", 16)
    for member in c.members.values():
        member.wait_for("16 workers")
    assert "restart the member" not in c.members[full].output()

    c.machines[full].disk.free()
    c.members[full].wait_for("this machine votes again")
    c.wait_healthy()
