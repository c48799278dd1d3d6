"""Fills moto, a stand-in for AWS, and prints what a test has to find there.

moto checks no signature until the first user has a key. That user may do everything, and makes the others.
"""

import json
import sys
import urllib.request

import boto3

URL, EC2_POLICY, ECS_POLICY = sys.argv[1:]


def client(service, key):
    return boto3.client(
        service,
        endpoint_url=URL,
        region_name="eu-west-1",
        aws_access_key_id=key["AccessKeyId"],
        aws_secret_access_key=key["SecretAccessKey"],
    )


def user(iam, name, policy):
    iam.create_user(UserName=name)
    iam.put_user_policy(UserName=name, PolicyName=name, PolicyDocument=policy)
    return iam.create_access_key(UserName=name)["AccessKey"]


def allow(*actions):
    statement = {"Effect": "Allow", "Action": list(actions), "Resource": "*"}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def session(admin, iam):
    """Temporary keys, whose token moto checks, too."""
    trust = json.loads(allow("sts:AssumeRole"))
    trust["Statement"][0].update(Principal={"AWS": "*"})
    del trust["Statement"][0]["Resource"]
    role = iam.create_role(RoleName="web", AssumeRolePolicyDocument=json.dumps(trust))["Role"]
    iam.put_role_policy(RoleName="web", PolicyName="web", PolicyDocument=EC2_POLICY)
    taken = client("sts", admin).assume_role(RoleArn=role["Arn"], RoleSessionName="web")
    return taken["Credentials"]


def instances(ec2, subnet, count, **tags):
    """Without a subnet moto draws addresses at random, and two instances may get the same."""
    tags = [{"Key": key, "Value": value} for key, value in tags.items()]
    made = ec2.run_instances(
        ImageId="ami-12c6146b",
        MinCount=count,
        MaxCount=count,
        SubnetId=subnet,
        TagSpecifications=[{"ResourceType": "instance", "Tags": tags}],
    )["Instances"]
    return {instance["InstanceId"]: instance["PrivateIpAddress"] for instance in made}


def group(admin):
    scaling = client("autoscaling", admin)
    scaling.create_launch_configuration(
        LaunchConfigurationName="web", ImageId="ami-12c6146b", InstanceType="t2.micro"
    )
    scaling.create_auto_scaling_group(
        AutoScalingGroupName="web",
        LaunchConfigurationName="web",
        MinSize=2,
        MaxSize=2,
        AvailabilityZones=["eu-west-1a"],
    )


def tasks(ecs, subnet):
    # Otherwise a task begins to stop when it is described.
    stays = {"model_name": "ecs::task", "transition": {"progression": "manual", "times": 1000}}
    urllib.request.urlopen(
        f"{URL}/moto-api/state-manager/set-transition", data=json.dumps(stays).encode()
    )
    ecs.create_cluster(clusterName="shop")
    ecs.register_task_definition(
        family="web",
        networkMode="awsvpc",
        containerDefinitions=[{"name": "app", "image": "app", "memory": 100}],
    )
    network = {"subnets": [subnet], "securityGroups": []}
    made = ecs.run_task(
        cluster="shop",
        taskDefinition="web",
        launchType="FARGATE",
        count=2,
        networkConfiguration={"awsvpcConfiguration": network},
    )["tasks"]
    details = [task["attachments"][0]["details"] for task in made]
    return [
        detail["value"]
        for task in details
        for detail in task
        if detail["name"] == "privateIPv4Address"
    ]


def main():
    nobody = {"AccessKeyId": "nobody", "SecretAccessKey": "nobody"}
    admin = user(client("iam", nobody), "admin", allow("*"))
    iam, ec2 = client("iam", admin), client("ec2", admin)
    subnet = ec2.describe_subnets()["Subnets"][0]["SubnetId"]
    shop = instances(ec2, subnet, 2, cluster="shop", env="prod")
    instances(ec2, subnet, 1, cluster="shop", env="test")
    stopped = instances(ec2, subnet, 1, cluster="shop", env="prod")
    ec2.stop_instances(InstanceIds=list(stopped))
    many = instances(ec2, subnet, 501, cluster="many")
    group(admin)
    mine = [{"Name": "tag:aws:autoscaling:groupName", "Values": ["web"]}]
    sets = ec2.describe_instances(Filters=mine)["Reservations"]
    print(
        json.dumps(
            {
                "ec2": user(iam, "ec2", EC2_POLICY),
                "ecs": user(iam, "ecs", ECS_POLICY),
                "session": session(admin, iam),
                "shop": list(shop.values()),
                "many": list(many.values()),
                "group": [
                    instance["PrivateIpAddress"] for part in sets for instance in part["Instances"]
                ],
                "tasks": tasks(client("ecs", admin), subnet),
            },
            default=str,
        )
    )


main()
